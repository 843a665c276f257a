# make help lists the targets. Most need nothing but Go.

TOOL := go tool -modfile=.ci/tools.mod
BUILD := .build
OVERLAY := $(BUILD)/overlay/overlay.json

# Virtual runs and the compiler have small heaps and make much garbage. Collecting it less often saves a sixth of their time.
export GOGC ?= 400

# Packages with goroutines of our own on real sockets, disks and clocks, where the race detector finds what virtual time cannot show.
RACE := ./harness/etcdtest ./harness/embedded ./harness/process ./internal/supervisor ./harness/point ./harness/link ./harness/rpc ./harness/record ./harness/schedule ./manager/...

.PHONY: test-properties test-module test-examples test-real-time test-haproxy
.PHONY: help upgrade-etcd records test-guard test-processes test-old-etcd test-programs test-settings test-bugs test-kubernetes test-alert test-patroni run matrix docs test test-all test-first-half test-second-half test-wild race race-all lint bench replay-build release test-replay test-replay-module newest-go test-replay-soak
.PHONY: test-scenarios test-discovery test-memory test-docs test-bugs-a-l test-bugs-m-s test-bugs-t-z test-replay-a-k test-replay-l-z matrix-flawed night night-steps

run: ## the main job: every scenario on both engines against the reference manager
	go run ./cmd/stormwatch run --engine all

help: ## this list
	@awk -F ':.*## ' '/^[a-z-]+:.*## / { printf "%-19s %s\n", $$1, $$2 }' Makefile

matrix: ## every scenario with every manager: whether each flawed manager is caught by the expected check, and each scenario catches one
	go run ./cmd/stormwatch matrix --strict

# make test-first-half and test-second-half run the good managers.
matrix-flawed: ## the same with the flawed managers only
	go build -o $(BUILD)/matrix/stormwatch ./cmd/stormwatch
	$(BUILD)/matrix/stormwatch matrix --strict \
		--manager $$($(BUILD)/matrix/stormwatch list --managers --json - | grep '"caught":' | cut -d '"' -f 4 | paste -s -d , -)

GOOD := reference,hedged,many-keys,sound,rereads,rewatches,second-look,no-revision,only-asked,one-endpoint,slow-poller,owner
HURT := naive,poller,guarded,no-grace,always-well,stays-unwell,pinned,gives-up,concurrency,contends-once,retry-storm
RECORDS := $(abspath $(BUILD))/records

records: ## records for testing a change to the checks, see CONTRIBUTING.md
	rm -rf $(RECORDS) && mkdir -p $(RECORDS)/catalogue $(RECORDS)/drawn $(RECORDS)/corpus $(RECORDS)/real
	go build -o $(BUILD)/stormwatch ./cmd/stormwatch
	STORMWATCH_KEEP=$(RECORDS)/catalogue $(BUILD)/stormwatch matrix || true
	for m in $$(echo $(GOOD),$(HURT) | tr , ' '); do \
		STORMWATCH_KEEP=$(RECORDS)/drawn $(BUILD)/stormwatch soak --plain --explain=false --manager $$m --seeds 1-30 --out $(RECORDS)/soak/$$m || true; done
	STORMWATCH_KEEP=$(RECORDS)/corpus go test ./scenarios -run 'TestCorpusSchedules|TestCorpusCatches|RandomSchedules' -count 1
	STORMWATCH_KEEP=$(RECORDS)/real go test ./harness ./harness/cli/internal/attend -count 1

docs: ## the generated parts of the docs: the commands, the scenario index, the fixes, the list of failpoints and the README's picture
	go test ./cmd/stormwatch ./harness/cli -run TestGenerated -update -count 1

# Real-time tests mostly wait, so we test more packages at once than there are processors. The slowest start first, and packages that wait
# run alongside CPU-bound ones.
AT_ONCE := $(shell expr $$(getconf _NPROCESSORS_ONLN) + 3)
LONGEST := ./scenarios ./harness ./harness/cli ./cmd/stormwatch ./harness/fault ./harness/lab ./harness/virtual ./harness/cli/internal/attend

# The compiler and the linker get a lower priority, so that they do not stall the tests that already run.
GO_TEST := go test -toolexec 'nice -n 5' -timeout 30m

# The scenarios in which the clients of examples/discovery are tested: some of each theme.
FEW := killed|isolated|hung-leader|frozen|client-blackholed|answered|compacted|goes-back|member-added|rotated

test: ## all tests except the nightly ones, including the separate examples module; about ten minutes on two cores
	@echo "This takes about ten minutes on two cores. go test prints the results in package order, so the first ones take a while."
	go build ./... # otherwise both modules would compile it
	$(MAKE) --no-print-directory -j 2 test-module test-examples

test-module:
	$(GO_TEST) -p $(AT_ONCE) $(LONGEST) ./...

test-examples:
	cd examples && $(GO_TEST) -p 1 ./bugs ./lab ./proxy ./settings
	cd examples && $(GO_TEST) ./discovery/... -run '/($(FEW))'

test-real-time: ## the tests in real time, with the slow ones that make test skips
	go test -count 1 -timeout 30m -p 1 ./harness ./harness/cli ./harness/etcdtest -all
	go test -count 1 -timeout 30m -p 1 ./scenarios ./harness/fault -run 'InRealTime$$' -all
	go -C examples test -count 1 ./lab -all

# twice runs tests, and judges their runs again by what etcd told each client. That must not fail a client whose own view was fresh.
twice = kept=$$(mktemp -d) && STORMWATCH_KEEP=$$kept $(1) && go run ./internal/rejudge -told $$kept && rm -r $$kept

test-all: test-first-half test-second-half test-scenarios test-properties test-discovery test-memory test-docs ## the next seven targets, one after the other

# These runs are in virtual time, and only compute. Their timeouts allow for make night, where they get what processor time is left.
# The tests in real time that they skip would starve there, and make test runs those in full.
test-first-half: ## every good manager through the scenarios from a to k: all workloads, full-length runs, three seeds or only GOOD_SEED
	go test -count 1 -timeout 3h ./scenarios -run 'TestGoodManagersPass$$///^[a-k]/$(GOOD_SEED)' -all

test-second-half: ## the same for the other scenarios
	go test -count 1 -timeout 3h ./scenarios -run 'TestGoodManagersPass$$///^[^a-k]/$(GOOD_SEED)' -all

test-scenarios: ## the other tests of the scenarios, with several seeds and full-length runs
	go test -count 1 -timeout 3h ./scenarios -skip 'TestScenarios$$|TestGoodManagersPass$$|InRealTime$$' -all
	go test -count 1 -timeout 3h ./harness/virtual ./manager/internal/guardtest -all

DRAWS ?= 300

test-properties: ## the idle timeout and the failover bound, each with DRAWS drawn timings
	go test -count 1 -timeout 3h ./scenarios -run 'Property$$' -draws $(DRAWS)

test-discovery: ## the clients of examples/discovery through every scenario
	$(call twice,go -C examples test -count 1 -timeout 3h ./discovery/... -skip TestLibraryNeedsOnlyEndpoints)

test-memory: ## attend for a simulated day
	go test -count 1 -timeout 3h ./harness/cli/internal/attend -run MemoryStopsGrowingAfterTwoHours -day

test-docs: ## every command of every document, as typed
	go test -count 1 -timeout 2h ./cmd/stormwatch -all

# Four minutes on two cores. The first time it also downloads and builds Kubernetes' storage and go-zero, which takes another three.
test-wild: ## tests of widely used libraries: examples/wild
	go -C examples/wild vet ./...
	$(call twice,go -C examples/wild test -count 1 -timeout 30m ./...)

test-programs: ## real programs in other languages: examples/programs. The first run installs them
	examples/programs/install
	$(call twice,go test -timeout 40m ./cmd/stormwatch -run TestTrackRecordProgramsReproduce -count 1 -parallel 4 -programs)

test-settings: ## the settings that explain gives for etcdctl, Python and Node, with the effects that it claims; about four minutes
	examples/programs/install
	go -C examples test -count 1 -timeout 20m -parallel 4 ./settings -run 'TestScripts|TestAdvised' -programs $(abspath $(BUILD))/programs

test-haproxy: ## deploy/haproxy.cfg with processes of an old and the built-in etcd; it needs Linux and haproxy. The first run builds them
	for etcd in 3.5.21 $$(go list -m -f '{{slice .Version 1}}' go.etcd.io/etcd/server/v3); do \
		PATH="$$PATH:/usr/sbin" go test -count 1 -timeout 20m ./harness/internal/client/haproxy -all -etcd $$etcd || exit; \
	done

# A default run keeps about a third of a core busy.
BUGS_AT_ONCE ?= 2

test-bugs: ## how many reported bugs the default run catches: examples/bugs. It takes an hour; BUGS='dead-lease|one-member' selects
test-bugs-a-l: ## its third with the programs from a to l
test-bugs-m-s: ## from m to s
test-bugs-t-z: ## the others
test-bugs test-bugs-a-l test-bugs-m-s test-bugs-t-z:
	go build -o $(BUILD)/bugs/stormwatch ./cmd/stormwatch
	go -C examples/bugs test -count 1 -timeout 2h -parallel $(BUGS_AT_ONCE) -run 'TestDefaultRun/($(BUGS))' \
		-stormwatch $(abspath $(BUILD))/bugs/stormwatch

test-bugs-a-l: BUGS := ^[a-l]
test-bugs-m-s: BUGS := ^[m-s]
test-bugs-t-z: BUGS := ^[^a-s]

KUBERNETES := $(abspath $(BUILD))/kubernetes
KUBEBUILDER_ASSETS ?= $(KUBERNETES)

test-kubernetes: ## docs/kubernetes.md and examples/kubernetes/mistakes. Without KUBEBUILDER_ASSETS, the first run builds an API server in ten minutes
	test -x $(KUBEBUILDER_ASSETS)/kube-apiserver || go -C examples/kubernetes build -o $(KUBERNETES)/kube-apiserver ./apiserver
	go -C examples/kubernetes test ./fence
	go -C examples/kubernetes build -o $(KUBERNETES)/ ./controller ./mistakes
	KUBEBUILDER_ASSETS=$(KUBEBUILDER_ASSETS) go test ./cmd/stormwatch -run 'TestAControllerFails|TestControllerMistakes' -count 1 -timeout 40m \
		-parallel 4 -controller $(KUBERNETES)/controller -mistakes $(KUBERNETES)/mistakes

PROMETHEUS := v0.316.0

test-alert: ## the alert of docs/game-days.md, in Prometheus' own engine. The first run builds it, which takes a few minutes
	test -x $(BUILD)/promtool || GOBIN=$(abspath $(BUILD)) go install github.com/prometheus/prometheus/cmd/promtool@$(PROMETHEUS)
	go test ./cmd/stormwatch -run TestTheAlert -count 1 -promtool $(abspath $(BUILD))/promtool

test-patroni: ## Patroni, whose replica believes a silent watch: it fails as the track record says. The first time it installs PostgreSQL
	examples/programs/patroni/install
	go build -o $(BUILD)/patroni/stormwatch ./cmd/stormwatch
	$(BUILD)/patroni/stormwatch try examples/programs/patroni/quiet.txt --file examples/programs/patroni.yaml; test $$? -eq 1

# The oldest client that manager/guard supports, and the newest 3.6. The other tests use 3.7.
CLIENTS := 3.5.21 3.6.17

test-guard: ## manager/guard as a service uses it: copied into another module, with an older etcd client and its gRPC
	@for client in $(CLIENTS); do \
		service=$$(mktemp -d) && cp -r manager/guard $$service && \
		printf 'module service\ngo 1.23.0\nrequire go.etcd.io/etcd/client/v3 v%s\n' $$client > $$service/go.mod && \
		(cd $$service && go mod tidy && go vet ./... && go test ./...) && rm -r $$service || exit; \
	done

test-processes: ## managers on an old and the newest etcd, as processes that need an idle machine
	go test -timeout 10m ./scenarios -run TestManagersOnEtcdInProcesses -count 1 -alone -parallel 1

test-old-etcd: ## the bugs and answers of old etcd versions. The first run builds them
	go test -timeout 10m ./harness -run TestEtcdBugsFixedBetweenVersions -count 1 -old
	go test -timeout 10m ./harness/process -run TestProxiedMemberMatchesEtcd -count 1 -old

race: ## the tests that benefit from the race detector; it needs a C compiler
	go test -race -p $(AT_ONCE) $(RACE)

race-all: ## every test under the race detector
	go test -race -timeout 60m $(LONGEST) ./...

CODE := cmd deploy examples fakes harness internal manager scenarios

lint: ## formatting, vet, staticcheck, and the workflows
	@files=$$($(TOOL) gofumpt -l $(CODE)); test -z "$$files" || { echo "not formatted by gofumpt:"; echo "$$files"; exit 1; }
	@long=$$(find $(CODE) -name '*.go' -exec cat {} + | sed 's/\t/    /g' | LC_ALL=C.UTF-8 grep -E '^.{141}'); \
		test -z "$$long" || { echo "longer than 140 columns:"; echo "$$long"; exit 1; }
	go vet ./... $(addprefix ./harness/schedule/shrink/testdata/,virtual embedded process)
	cd examples && go vet ./...
	cd examples/service && go vet ./...
	$(TOOL) staticcheck ./...
	$(TOOL) actionlint -shellcheck= -pyflakes= .github/workflows/*.yaml

bench: ## the benchmarks: failover times, the load on a calm cluster, and the speed of the engines
	go test -run '^$$' -bench . ./scenarios ./harness/...

upgrade-etcd: ## move to the version ETCD, such as ETCD=3.7.4; see CONTRIBUTING.md
	$(if $(ETCD),,$(error name the version, such as make upgrade-etcd ETCD=3.7.4))
	go get $(patsubst %,go.etcd.io/etcd/%/v3@v$(ETCD:v%=%),api client/pkg client etcdutl server)
	go mod tidy
	go -C examples mod tidy
	go -C examples/wild mod tidy

# Replay builds are identical on every machine: with these flags they contain neither the path of the checkout nor code of a C compiler.
replay-build: ## a command in which a seed replays exactly, down to each goroutine switch
	go run ./cmd/stormwatch overlay $(BUILD)/overlay
	CGO_ENABLED=0 go build -trimpath -overlay $(OVERLAY) -o $(BUILD)/stormwatch ./cmd/stormwatch
	$(BUILD)/stormwatch version

release: ## programs and images for people without Go, in .build/release, named by the tag of the checkout
	git describe --tags --always --dirty # fails outside a checkout, where Go knows no version
	rm -rf $(BUILD)/release && mkdir -p $(BUILD)/release
	go run ./deploy/release $(BUILD)/release

# How much test-replay runs: seeds of every scenario, and how often each.
SEEDS ?= 10
REPEATS ?= 5

test-replay: ## SEEDS seeds of every scenario, REPEATS times each, to the same digest; UPDATE=-update regenerates golden transcripts
test-replay-a-k: ## its half with the scenarios from a to k
test-replay-l-z: ## its other half
test-replay test-replay-a-k test-replay-l-z:
	go run ./cmd/stormwatch overlay $(BUILD)/overlay
	STORMWATCH_REPLAY_BUILD=yes CGO_ENABLED=0 go test -trimpath -overlay $(OVERLAY) ./harness/replay
	CGO_ENABLED=0 go test -trimpath -overlay $(OVERLAY) ./cmd/stormwatch -run 'TestASeedReplays|TestTranscripts|TestDifferentSeeds' -count 1 -timeout 3h -need-replay -seeds $(SEEDS) -repeats $(REPEATS) $(UPDATE) $(SKIP)
	STORMWATCH_REPLAY_BUILD=yes go test ./harness/cli/internal/runner -run TestReplayBuildReplaysSeedExactly -count 1

test-replay-a-k: SKIP := -skip 'TestASeedReplays/^[^a-k]'
test-replay-l-z: SKIP := -skip 'TestASeedReplays/^[a-k]'

test-replay-module: ## the same in a user's module, which takes a minute to build
	cd examples && STORMWATCH_REPLAY_BUILD=yes go test ./discovery/stormwatch -run TestASeedReplays -count 1

# A Go from the module proxy is in the module cache, where no overlay replaces a file. So this only reads its sources; test-replay needs an installed Go.
newest-go: ## whether the replay build fits the newest Go that the module proxy has, release candidates too
	@versions=$$(go list -m -versions go) && newest=go$${versions##* } && GOTOOLCHAIN=$$newest go version || \
		{ echo "the module proxy offers no Go toolchain: skipping this check"; exit 0; }; \
	go test -exec "env GOTOOLCHAIN=$$newest" ./harness/replay -run TestEditsApplyToInstalledGo -count 1 -v

# How many drawn schedules test-replay-soak replays. The full check is DRAWN=500 REPEATS=10.
DRAWN ?= 50

test-replay-soak: ## DRAWN drawn schedules, REPEATS times each, each time in a different environment (paths, variables, load), to the same digest
	go run ./cmd/stormwatch overlay $(BUILD)/overlay
	CGO_ENABLED=0 go test -trimpath -overlay $(OVERLAY) ./cmd/stormwatch -run TestADrawnScheduleReplays -count 1 -timeout 12h -need-replay -drawn $(DRAWN) -repeats $(REPEATS)

# Steps that are too slow for every change, and what only they find. Each should take less than half an hour on two idle cores.
# They run in three lanes side by side. Steps that write the same files, or that would crowd each other, belong in one lane.

# These steps only compute, and run at the lowest priority. None may depend on real time.
COMPUTING += matrix-flawed      # a flawed manager that no scenario catches any more, and a scenario that catches no manager
COMPUTING += test-scenarios     # a mistake that shows late or with another seed
COMPUTING += test-properties    # a wrong verdict on a client whose timing is not ours
COMPUTING += test-first-half    # the same, or with another workload, in a good manager
COMPUTING += test-second-half
COMPUTING += test-discovery     # a scenario that the guarded example no longer passes
COMPUTING += test-memory        # memory that grows for as long as attend runs
COMPUTING += test-alert         # a rule that Prometheus no longer accepts
COMPUTING += test-replay-module # a seed that replays here but not in a user's module
COMPUTING += release            # a program that no longer builds for another system; the first time takes ten minutes
COMPUTING += test-replay-a-k    # a seed that replays four times and not the fifth
COMPUTING += test-replay-l-z

# These run many clusters at once in real time. Those that also compute come last, when the next lane has ended.
CROWDED += test-bugs-a-l        # a reported bug that the default run no longer catches, or a correct program that it accuses
CROWDED += test-bugs-m-s
CROWDED += test-bugs-t-z
CROWDED += test-kubernetes      # a verdict that only a real API server shows to be wrong
CROWDED += test-wild            # a row of the track record that no longer holds for its library
CROWDED += test-real-time       # an answer of an old etcd, or a program's mistake, that the quick cases do not show
CROWDED += race                 # a data race, which three minutes per change would rarely find
CROWDED += test-docs            # a document that says what no longer happens

# These run few clusters in real time, and mostly wait.
WAITING += test-programs        # a row of the track record that no longer holds for a program in another language
WAITING += test-patroni         # the same for a database that people trust with their data
WAITING += test-settings        # advice that does not work with the library that it names
WAITING += test-haproxy         # a configuration that we advise, and that is unsafe in production
WAITING += test-old-etcd        # a bug of etcd that a test no longer shows on the version that has it

night: ## the slow steps that have not passed for this code yet, so it can be stopped and continued; STEPS='release race' selects
	@.ci/night $(BUILD)/night '$(strip $(STEPS))' '$(COMPUTING)' '$(CROWDED)' '$(WAITING)'

night-steps: ## the steps of make night
	@printf '%s\n' $(COMPUTING) $(CROWDED) $(WAITING)
