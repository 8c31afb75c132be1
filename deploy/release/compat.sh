#!/bin/sh
# Checks that programs which follow the last release's manual still work, that the release reads what this code
# stores, and that no committed schedule accepts a regression. Run it through `make compat`.
# TestReleasedInterface in cmd/ballast covers commands, settings, routes, JSON fields, metrics and chart values.
set -eu
released=28f914ed # 1.4.0
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

# The release's examples, which docs/library.md quotes or links to, run in place of today's.
overlay='' packages=''
for package in . tableview balance/strategies; do
  example=$work/$(basename "$PWD/$package").go
  git show "$released:./$package/example_test.go" >"$example"
  overlay="$overlay${overlay:+,}\"$package/example_test.go\":\"$example\"" packages="$packages ./$package"
done
echo "{\"Replace\":{$overlay}}" >"$work/overlay.json"
# shellcheck disable=SC2086 # one argument for each package
if ! go test -vet=off -overlay "$work/overlay.json" -run '^Example' $packages ||
  ! go build -o /dev/null deploy/release/testdata/library.go; then
  echo "A program that follows docs/library.md of $released no longer works."
  exit 1
fi
echo "Programs that follow docs/library.md of $released still work."

# A released schedule may be known to break only the checks that it broke in the release, or ones that are newer.
chaos=internal/sim/chaos
for file in $(git ls-tree --name-only "$released" $chaos/testdata/); do
  known=$(git show "$released:$file" | grep '^breaks:' || true)
  listed=$(sed -n '/^breaks:/,$p' "$file" | grep -o '[A-Z][a-z]*/[a-z]*' || true)
  for check in $listed; do
    if git grep -q "\"$check\"" "$released" -- $chaos/promise.go && ! echo "$known" | grep -q "$check"; then
      echo "$file lists $check, which it kept in $released. Fix the regression instead."
      exit 1
    fi
  done
done
deploy/release/rollback.sh $released
