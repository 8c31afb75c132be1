#!/bin/sh
# rollback.sh COMMIT checks that the last release reads what this code stores. `make compat` runs it.
# That release's tests of stored formats run on messages from this code, and its program replays a new recording.
set -eu
released=$1
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
old=$work/old
mkdir "$old"
git archive -o "$work/old.tar" "$released"
tar -xf "$work/old.tar" -C "$old"

# opens PACKAGE WRITER READER...: the writer's messages replace a fixture that the release's readers use.
opens() {
  package=$1 writer=$2 fixture=$old/$1/testdata/stored/e9ddb15a.jsonl
  shift 2
  rm "$fixture"
  go test -vet=off "./$package" -run "^$writer\$" -fixture "$fixture"
  go -C "$old" test -vet=off -v "./$package" -run "^($(echo "$@" | tr ' ' '|'))\$" >"$work/log" || true
  for reader; do
    grep -q "^--- PASS: $reader " "$work/log" || { cat "$work/log"; echo "$reader of $released did not pass."; exit 1; }
  done
}
cp deploy/release/testdata/incidents_test.go "$old/internal/control/leader/rollback_test.go"
opens internal/control/leader TestOwnTopicsOpenWhole TestTopicsOfEarlierReleasesOpenWhole TestIncidentsOpen
cp deploy/release/testdata/readings_test.go "$old/internal/pulsar/connect/rollback_test.go"
opens internal/pulsar/connect TestOwnRecordsDecodeWhole TestStoredRecordsDecodeWhole TestReadingsDecode \
  TestLeadsOnTopicsOfEarlierReleases

go build -ldflags=-w -o "$work/new" ./cmd/ballast
go -C "$old" build -ldflags=-w -o "$work/released" ./cmd/ballast
"$work/new" demo --stay=false --record "$work/recording" >"$work/log" 2>&1 || { cat "$work/log"; exit 1; }
moved() { "$work/$1" replay "$work/recording" | awk '/^Topics moved/ { print $3 }'; }
want=$(moved new) got=$(moved released)
if [ "${want:-0}" = 0 ] || [ "$got" != "$want" ]; then
  echo "In a new recording, this code finds '$want' moved topics, and $released finds '$got'."
  exit 1
fi
echo "Release $released reads the topics and the recording that this code wrote."
