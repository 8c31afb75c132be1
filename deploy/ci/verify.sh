#!/usr/bin/env bash
# Runs the tests at full length, for hours, and updates their results in bin/verification.md. VERSION lists Pulsar
# versions ("memory": the tests that need none), and RUN selects tests as `go test -run` does.
set -uo pipefail
cd "$(dirname "$0")/../.."
export BALLAST_FULL=1
mkdir -p bin
events=$(mktemp)
trap 'rm -f "$events"' EXIT
failed=0

# verify VERSION COMMAND...: the command runs tests.
verify() {
  echo "== $1"
  export GOTESTSUM_JSONFILE=$events BALLAST_PULSAR_VERSION=$1
  "${@:2}" || failed=1
  go run ./integration/testreport "$1=$events" || failed=1
}
tests=(go tool gotestsum --format testname -- -tags integration -count=1 -p 1 -timeout 12h -run)
long='^Test(LeadersComeAndGo|ANewLeader|ADrainSurvivesALeaderChange|Invariants)' # in memory
extensible='^Test(GovernMakesAHotClusterEven|OnlyOneActs|MoveUnloadSplit)$'
# Without the Extensible load manager:
older='^Test(Compatibility|GovernOn(Modular|Simple)|Reporter.*|RestartOnModular|JavaClientReadsLoad)$'

for version in ${VERSION:-memory 4.2.4 5.0.1}; do
  if [ "$version" = memory ]; then
    verify memory "${tests[@]}" "${RUN:-$long}" ./internal/control/leader ./internal/sim/drive
  else
    verify "$version" "${tests[@]}" "${RUN:-.}" ./integration
    verify "$version" go run ./integration/cluster -- "${tests[@]}" "${RUN:-.}" ./internal/pulsar/admin ./topics/pulsar
  fi
done
if [ -z "${VERSION:-}${RUN:-}" ]; then
  verify 3.0.7 "${tests[@]}" "$older" ./integration
  verify 4.0.7 "${tests[@]}" "$older|$extensible" ./integration
  make race RACE=./... || failed=1
fi
exit $failed
