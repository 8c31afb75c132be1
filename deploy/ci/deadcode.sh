#!/bin/sh
# Fails if internal/ has a function that no program can reach. Run it through `make lint`.
# Packages that only tests import are not loaded. The exceptions are what the tests of other packages call.
set -eu
found=$(GOGC=400 go tool deadcode -filter /ballast/internal/ ./cmd/ballast ./internal/sim/bench)
if echo "$found" | grep -vE '^$|^internal/sim/scenario/|Codec\.(Unsupported|EachField|walk)$'; then
  echo "Delete these functions, or move them to the tests that use them."
  exit 1
fi
