# make help lists the targets. Most need nothing but Go.

TOOL := go tool -modfile=.ci/tools.mod
BUILD := .build
OVERLAY := $(BUILD)/overlay/overlay.json

# Virtual runs and the compiler have small heaps and make much garbage. Collecting it less often saves a sixth of their time.
export GOGC ?= 400

# The first seed of the tests that take one. make night takes it from the date.
SEED ?= 1

.PHONY: run help docs test test-module test-examples test-long test-proofs test-commands
.PHONY: test-processes lint bench upgrade-etcd release test-replay test-patched newest-go night

run: ## the main job: every scenario on both engines against the reference manager
	go run ./cmd/stormwatch run --engine all

help: ## this list
	@awk -F ':.*## ' '/^[a-z-]+:.*## / { printf "%-19s %s\n", $$1, $$2 }' Makefile
	@echo; echo 'The steps of make night, and other slow targets, are in .ci/night.mk.'

docs: ## the generated parts of the docs: the scenario index, the checks, the fixes, the failpoints and the README's picture
	go test ./harness/internal/repotest ./harness/cli -run TestGenerated -update -count 1

# The compiler and the linker get a lower priority, so that they do not stall the tests that already run. They are short-lived, so
# they collect garbage only near a limit.
# Vetting is left to make lint: with an empty build cache, go test would spend a minute of processor time on the dependencies.
GO_TEST := go test -toolexec 'nice -n 5 env GOGC=off GOMEMLIMIT=1GiB' -timeout 30m -vet=off

# By default, go test has one job for each processor. A package that waits in real time would then leave its processor idle.
TEST_JOBS ?= $(shell expr $$(nproc 2>/dev/null || getconf _NPROCESSORS_ONLN) + 2)

test: ## the quick tests: go test ./..., which includes every scenario, and the separate examples module
	@echo "go test prints the results in package order, so some take minutes to appear."
	go list -export ./... >/dev/null # compiles, without linking, what each of the next two would otherwise compile
	$(MAKE) --no-print-directory -j 2 test-module test-examples

test-module:
	$(GO_TEST) -p $(TEST_JOBS) ./...

test-examples:
	cd examples && $(GO_TEST) -p 1 ./bugs ./settings ./watchdog

test-long: ## only the long tests: the proofs of the scenarios, the documents' commands, attend, the example's clients and other slow ones
	$(MAKE) --no-print-directory -j 2 test-proofs test-commands

# The scenarios in which examples/discovery/multicluster is tested on every change: some faults of members, and then reloads and shutdown.
FEW_FAULTS := leader-isolated|client-blackholed|compacted-while-away|token-expired|long-outages
FEW_RELOADS := cluster-repointed|changed-cluster-hung|changed-twice|clusters-reordered|password-changed|close-while|two-managers

test-proofs:
	.ci/long scenarios
	cd examples && ../.ci/long lab settings
	cd examples && $(GO_TEST) ./discovery/stormwatch -skip TestPlainClientFailsOnStaleMember
	cd examples && $(GO_TEST) ./discovery/multicluster -run '/($(FEW_FAULTS)|$(FEW_RELOADS))'

test-commands:
	.ci/long $(filter-out examples scenarios,$(CODE))

test-processes: ## managers on an old and the newest etcd, as processes that need an idle machine
	go test -timeout 10m ./scenarios -run TestManagersOnEtcdInProcesses -count 1 -alone -parallel 1
	go test ./harness/process -count 1 -processes
	go test ./harness/fault -run TestDefragmentEffectsOnProcesses -count 1 -processes
	go test ./harness -run 'TestEnginesGiveSameResponses/(virtual|process)' -count 1 -processes
	go test ./harness/cli -run TestEtcdProcessesAreCleanedUp -count 1 -processes
	go test ./harness/internal/etcd/proxy -run TestProxyRecordsClientWithoutDialOptions/process -count 1 -processes

CODE := cmd examples fakes harness internal manager scenarios

lint: ## formatting, vet, staticcheck, and the workflows
	@files=$$($(TOOL) gofumpt -l $(CODE)); test -z "$$files" || { echo "not formatted by gofumpt:"; echo "$$files"; exit 1; }
	@long=$$(find $(CODE) -name '*.go' -exec cat {} + | sed 's/\t/    /g' | LC_ALL=C.UTF-8 grep -E '^.{141}'); \
		test -z "$$long" || { echo "longer than 140 columns:"; echo "$$long"; exit 1; }
	go vet ./... $(addprefix ./harness/internal/search/shrink/testdata/,virtual embedded process)
	cd examples && go vet ./...
	cd examples/service && go vet ./...
	$(TOOL) staticcheck ./...
	$(TOOL) actionlint -shellcheck= -pyflakes= .github/workflows/*.yaml deploy/*-workflow.yaml

bench: ## the benchmarks: failover times, the load on a calm cluster, and the speed of the engines
	go test -run '^$$' -bench . ./scenarios ./harness/...

ETCD_MODULES := $(patsubst %,go.etcd.io/etcd/%/v3,api client/pkg client etcdutl server)

upgrade-etcd: ## move to the version ETCD, such as ETCD=3.7.5; see harness/virtual/SEAMS.md
	$(if $(ETCD),,$(error name the version, such as make upgrade-etcd ETCD=3.7.5))
	go get $(addsuffix @v$(ETCD:v%=%),$(ETCD_MODULES))
	go mod tidy
	go -C examples mod tidy
	go -C examples/wild mod tidy

release: ## programs and images for people without Go, in .build/release, named by the tag of the checkout
	git describe --tags --always --dirty # fails outside a checkout, where Go knows no version
	rm -rf $(BUILD)/release && mkdir -p $(BUILD)/release
	go run ./internal/release $(BUILD)/release

# How much test-replay runs: seeds of every scenario, and how often each. For a new Go, etcd or release, use SEEDS=10 REPEATS=5.
SEEDS ?= 3
REPEATS ?= 2

test-replay: ## SEEDS seeds of every scenario, REPEATS times each, to the same digest; UPDATE=-update regenerates golden transcripts
	go run ./cmd/stormwatch overlay $(BUILD)/overlay
	STORMWATCH_REPLAY_BUILD=yes CGO_ENABLED=0 go test -trimpath -overlay $(OVERLAY) ./internal/gobuild
	CGO_ENABLED=0 go test -trimpath -overlay $(OVERLAY) ./cmd/stormwatch -run 'TestASeedReplays|TestTranscripts|TestDifferentSeeds' -count 1 -timeout 3h \
		-need-replay -first-seed $(SEED) -seeds $(SEEDS) -repeats $(REPEATS) $(UPDATE)
	STORMWATCH_REPLAY_BUILD=yes go test ./harness/cli/internal/runner -run TestReplayBuildReplaysSeedExactly -count 1

test-patched: ## stormwatch test in a user's module; after test-replay it has little to compile
	go test ./internal/workspace -run 'TestTwoPackages|TestRunOfASearch|TestLoops' -count 1 -timeout 30m -patched

newest-go: ## the tests that depend on Go's runtime, with the newest Go that the module proxy has, release candidates too
	@versions=$$(go list -m -versions go) && export GOTOOLCHAIN=go$${versions##* } && go version || \
		{ echo "the module proxy offers no Go toolchain: skipping this check"; exit 0; }; \
	STORMWATCH_TIER=long go test -vet=off ./harness/etcdtest ./harness/virtual ./internal/goroutine ./internal/gobuild && \
	go test -vet=off ./harness/cli ./harness/cli/internal/runner -run 'Crash|Panic|DeathOfChild'

# Each day has a thousand seeds of its own.
night: export SEED := $(shell date -u +%y%m%d000)
night: ## the slow steps that have not passed for this code yet, so it can be stopped and continued; STEPS='release race' selects
	@echo "The seeds start at $(SEED). To repeat a step on another day: make STEP SEED=$(SEED)"
	@.ci/night $(BUILD)/night '$(strip $(STEPS))' '$(COMPUTING)' '$(CROWDED)' '$(WAITING)'

include .ci/night.mk
