# What is done with Ballast from the source. `make build`, `make demo` and `make test` need Go alone.
ROOT := $(patsubst %/,%,$(dir $(abspath $(lastword $(MAKEFILE_LIST)))))
.DEFAULT_GOAL := build
.PHONY: build image dist compat demo test test-slow simulate race lint lint-js lint-sh docs \
	integration integration-5 verify measure pulsar-image bench bench-cost bench-vs-pulsar clean
# These tests of package connect are about size, and take minutes under the race detector. make verify runs them there.
LARGE := TestReliefOfALargeBrokerStartsAtOnce|TestTransactionsInLargeBundlesArePinnedAhead|TestSteadyFootprint
LARGE := $(LARGE)|TestKeptAnswersDoNotHideNewTransactions|TestAFailedCheckHidesNoOtherTransactionsFromATakeOver
LARGE := $(LARGE)|TestRequestsToAHundredBrokers
# connect takes as long as all the others, so it starts first.
RACE ?= -skip '^(TestLeadersComeAndGo|$(LARGE))$$' ./internal/pulsar/connect ./tableview/... ./topics \
	$(addprefix ./internal/,control/leader control/mover model/history ui/dashboard util/fetch) \
	$(addprefix ./internal/pulsar/,brokerwatch precheck reporter rollcall source webclient writethrough)
# Compilers and linters trade memory for time. Tests do not, because some measure memory.
FAST_GC := GOGC=400 GOMEMLIMIT=3GiB
# Tests and linters compile as `make build` does, so that they reuse its packages.
export CGO_ENABLED := 0
export GOFLAGS += -trimpath
# Property tests repeat exactly; RAPID_SEED=0 draws new cases.
export RAPID_SEED ?= 1
export CHART_VERSION := $(shell sed -n 's/^version: &version //p' $(ROOT)/deploy/chart/Chart.yaml)
RELEASE ?= $(CHART_VERSION)

build: ## the program: bin/ballast, one static file
	@echo "Building Ballast: minutes the first time, seconds after that."
	cd $(ROOT) && go build -ldflags '-s -w -X main.version=$(RELEASE)' -o bin/ballast ./cmd/ballast

image: ## a Linux image of the program, ballast:RELEASE; GOARCH=amd64 builds it for another processor
	cd $(ROOT) && GOOS=linux go build -ldflags '-s -w -X main.version=$(RELEASE)' -o bin/image/ballast ./cmd/ballast
	cd $(ROOT) && docker build --platform linux/$$(go env GOARCH) -f deploy/Dockerfile -t ballast:$(RELEASE) bin/image

dist: ## release archives, .deb packages, the chart and checksums in bin/dist; PLATFORMS=linux/amd64 builds fewer
	cd $(ROOT) && RELEASE='$(RELEASE)' PLATFORMS='$(PLATFORMS)' deploy/release/dist.sh

compat: ## fail if the last release's library examples or stored formats break; needs the git history
	cd $(ROOT) && $(FAST_GC) deploy/release/compat.sh

demo: build ## an embedded cluster is balanced: no Pulsar needed
	@cd $(ROOT) && bin/ballast demo

test: ## unit tests, and the program against an embedded cluster
	cd $(ROOT) && deploy/ci/test.sh quick $(ARGS)

test-slow: ## the rest: browser tests, long simulations, the test harness, the chart and the alerts
	cd $(ROOT) && deploy/ci/test.sh slow $(ARGS)

SEEDS ?= 1000
FIRST ?= 1
simulate: ## random faults: SEEDS=1000 schedules from FIRST=1; SEED=N plays and shrinks one, SCHEDULE=FILE plays a file
	mkdir -p $(ROOT)/bin/simulation
	cd $(ROOT) && go test -vet=off -c -o bin/simulation/chaos.test ./internal/sim/chaos
	$(ROOT)/bin/simulation/chaos.test -test.run '^TestSimulate$$' -out $(ROOT)/bin/simulation -seeds $(SEEDS) \
		-first $(FIRST) $(if $(SEED),-seed $(SEED)) -schedule '$(SCHEDULE)' -check '$(CHECK)' $(ARGS)

# The detector finds races by their ordering, so one thread per package is enough.
race: ## the tests of what runs at once, with race detection; RACE=./... runs all, which takes far longer to build
	cd $(ROOT) && go tool gotestsum --format pkgname --hide-summary skipped \
		--raw-command -- env CGO_ENABLED=1 go test -json -vet=off -race -cpu 1 -parallel 8 $(RACE)

lint: ## gofmt, the length of lines, go vet, staticcheck, unreachable functions
	cd $(ROOT) && files=$$(gofmt -l $$(git ls-files -co --exclude-standard '*.go')) && \
		if [ -n "$$files" ]; then echo "gofmt -w $$files"; exit 1; fi
	cd $(ROOT) && awk -f deploy/ci/columns.awk $$(git ls-files '*.go')
	cd $(ROOT) && $(FAST_GC) go vet -tags integration ./...
	cd $(ROOT) && $(FAST_GC) go tool staticcheck -tags integration ./...
	cd $(ROOT) && deploy/ci/deadcode.sh

lint-js: ## ESLint and tsc on the dashboard's typed scripts; needs npm
	$(ROOT)/deploy/ci/js/lint.sh

lint-sh: ## ShellCheck on the shell scripts, except those that predate the check
	cd $(ROOT) && shellcheck $$(git ls-files '*.sh' ':!deploy/image' ':!deploy/ci/with-docker.sh')

docs: ## regenerate the command, metric, setting, reason code and repair pages in docs/reference
	cd $(ROOT) && go test ./cmd/ballast -run '^TestReferences$$' -rewrite
	cd $(ROOT) && go test ./balance/settings -rewrite-docs
	cd $(ROOT) && go test ./docs -run '^Test(ReasonCodeReference|Repairs)$$' -rewrite

integration: ## the tests that need a real Pulsar, in containers; as root on Debian it installs Docker
	cd $(ROOT) && deploy/ci/prepare.sh
	cd $(ROOT) && deploy/ci/with-docker.sh go tool gotestsum --format testname -- \
		-vet=off -tags integration -count=1 -timeout 30m $(ARGS) ./integration

integration-5: ## a scalable topic is moved and split on a real Pulsar 5, beside the v5 Java client
	BALLAST_FULL=1 BALLAST_PULSAR_VERSION=5.0.1 $(MAKE) -C $(ROOT) integration \
		ARGS='-run TestScalableTopicLosesNothing/Modular $(ARGS)'

# verify: the safety tests, into bin/verification.md
# measure: long and timed runs beside their targets, for hours, into bin/measurements.md
verify measure: ## VERSION=5.0.1 runs on another Pulsar, GROUP=Outages selects a group, and RUN=TestView selects tests
	cd $(ROOT) && deploy/ci/prepare.sh
	cd $(ROOT) && VERSION='$(VERSION)' GROUP='$(GROUP)' RUN='$(value RUN)' \
		deploy/ci/with-docker.sh go run ./integration/testreport $@
	$(if $(filter verify,$@$(VERSION)$(GROUP)$(value RUN)), \
		$(MAKE) -C $(ROOT) race RACE="-run '$(LARGE)' ./internal/pulsar/connect")

pulsar-image: ## the local image of Pulsar for the tests (VERSION=4.2.4, 4.0.7, 3.0.7 or 5.0.1)
	cd $(ROOT) && deploy/ci/with-docker.sh deploy/image/build.sh $(or $(VERSION),4.2.4)

bench: ## benchmarks, with allocations
	cd $(ROOT) && go test -run '^$$' -bench . -benchmem ./...

BASE ?= 28f914ed
SIZES ?= usual,large
SHAPES ?= plain,namespaces,one-namespace,policies,clients,segments
bench-cost: build ## what commands, routes and the leader cost, beside release 1.4.0 (BASE); SIZES, SHAPES and CASES select
	cd $(ROOT) && base=$$(mktemp -d) && trap 'rm -rf "$$base"' EXIT && git archive '$(BASE)' | tar -x -C "$$base" && \
		go build -C "$$base" -ldflags '-s -w' -o $(ROOT)/bin/ballast-base ./cmd/ballast
	cd $(ROOT) && go test -vet=off -c -o bin/cost.test ./internal/sim/cost
	cd $(ROOT)/bin && ./cost.test -builds ./ballast-base,./ballast -sizes '$(SIZES)' -shapes '$(SHAPES)' \
		-cases '$(value CASES)' $(ARGS)

bench-vs-pulsar: ## beside Pulsar's own classes: a table of ratios; needs JDK 25 and Maven 3.10
	cd $(ROOT) && go run ./internal/sim/bench $(ARGS)

clean: ## removes what was built here
	cd $(ROOT) && rm -rf bin && go clean -testcache
