#!/usr/bin/env bash
# test.sh quick|slow [ARGS...] runs one of the two parts into which slow-tests.txt divides the tests.
set -euo pipefail
part=$1
shift
list=deploy/ci/slow-tests.txt
names=$(grep '^Test' $list | paste -sd '|')
all=$(go list -f '{{if or .TestGoFiles .XTestGoFiles}}{{.ImportPath}}{{end}}' ./...)
slow="^$(go list -m)/($(grep '^[a-z]' $list | paste -sd '|'))(/|\$)"
mapfile -t quick < <(grep -vE "$slow" <<<"$all")

status=0
# run NAME ARGS...: CI reads one file of events for each run.
run() {
  GOTESTSUM_JSONFILE=${GOTESTSUM_JSONFILE:+$GOTESTSUM_JSONFILE-$1} \
    go tool gotestsum --format pkgname --hide-summary skipped --raw-command -- "${@:2}" || status=1
}
# Many tests wait more than they compute. On two slow cores, cmd/ballast comes close to the default limit of 10m.
test=(go test -json -vet=off -parallel 8 -timeout 20m)

if [ "$part" = quick ]; then
  run quick "${test[@]}" -skip "^($names)\$" "$@" "${quick[@]}"
  exit $status
fi

mapfile -t whole < <(grep -E "$slow" <<<"$all")
mapfile -t partly < <(go list -f '{{.Dir}}' "${quick[@]}" | while read -r dir; do
  if grep -qE "^func ($names)\(" "$dir"/*_test.go; then echo "$dir"; fi
done)
run tests "${test[@]}" -run "^($names)\$" "$@" "${partly[@]}"
run packages "${test[@]}" "$@" "${whole[@]}"
run deploy go -C deploy/check test -json -count=1 ./... # what it reads is outside that module
exit $status
