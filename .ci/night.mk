# The steps of make night, and other slow targets. The Makefile includes this file.

# Each step is listed with what only it finds, and should take less than half an hour on two idle cores.
# They run in three lanes side by side. Steps that write the same files, or that would crowd each other, belong in one lane.

# These steps only compute, and run at the lowest priority. None may depend on real time.
COMPUTING += test-scenarios     # a mistake that shows late or with another seed
COMPUTING += test-benchmark     # a recovery time that is wrong with another seed
COMPUTING += test-pairs         # a second fault that excuses or weakens the first
COMPUTING += test-properties    # a wrong verdict on a client whose timing is not ours
COMPUTING += test-good-managers # a wrong verdict on a good manager, with another workload or seed
COMPUTING += matrix-flawed      # a scenario that catches no manager any more
COMPUTING += test-discovery     # a scenario in which an example client gets another verdict
COMPUTING += test-watchdog      # a scenario in which the example watchdog does worse than a plain watch
COMPUTING += test-contract      # a ready-made test that blames a correct component, or misses a flaw that needs a search
COMPUTING += test-memory        # memory that grows for as long as attend runs
COMPUTING += test-replay        # a seed that does not replay
COMPUTING += test-replay-module # a seed that replays here but not in a user's module
COMPUTING += test-alert         # a rule that Prometheus no longer accepts
COMPUTING += release            # a program that no longer builds for another system; the first time takes ten minutes

# These run many clusters at once in real time.
CROWDED += test-real-time       # an answer of an old etcd, or a program's mistake, that the quick cases do not show
CROWDED += test-embedded        # a scenario that the reference manager passes only in virtual time
CROWDED += test-kubernetes      # a verdict that only a real API server shows to be wrong
CROWDED += test-wild            # a row of the track record that no longer holds for its library
CROWDED += test-newest-deps     # a private name that has changed in an etcd or gRPC that users can already get
CROWDED += race                 # a data race, which three minutes per change would rarely find
CROWDED += test-bugs-third      # a reported bug that the default run no longer catches, or a correct program that it accuses

# These run few clusters in real time, and mostly wait.
WAITING += test-programs        # a row of the track record that no longer holds for a program in another language
WAITING += test-patroni         # the same for a database that people trust with their data
WAITING += test-settings        # advice that does not work with the library that it names
WAITING += test-haproxy         # a configuration that we advise, and that is unsafe in production
WAITING += test-old-etcd        # a bug of etcd that a test no longer shows on the version that has it
WAITING += test-fidelity        # a fault that does not look to a client like the real operation
WAITING += test-docs            # a document that says what no longer happens

.PHONY: $(COMPUTING) $(CROWDED) $(WAITING) night-steps test-bugs test-all matrix race-all records replay-build test-replay-soak

night-steps: ## the steps of make night
	@printf '%s\n' $(COMPUTING) $(CROWDED) $(WAITING)

# These runs are in virtual time. Their timeouts allow for make night, where they get what processor time is left.
test-good-managers: ## every good manager through every scenario, with all workloads and full-length runs
	go test -count 1 -timeout 3h ./scenarios -run 'TestGoodManagersPass$$' -all -seed $(SEED)

test-scenarios: ## the other tests of the scenarios, with several seeds and full-length runs
	go test -count 1 -timeout 3h ./scenarios -skip 'TestScenarios$$|TestGoodManagersPass$$|TestSecondFault|TestBenchAgrees|Property$$|InRealTime$$' -all -seed $(SEED)
	go test -count 1 -timeout 3h ./harness/virtual ./harness/cli/internal/attend -all

test-benchmark: ## each case of the benchmark, compared with a watcher's own log
	go test -count 1 -timeout 3h ./scenarios -run TestBenchAgrees -all -seed $(SEED)

test-pairs: ## flawed clients under a long fault that they fail, with each kind of fault beside it; and all pairs that hold one operation
	go test -count 1 -timeout 3h ./harness/fault -run TestSecondFault -all -seed $(SEED)
	go test -count 1 -timeout 3h ./scenarios -run TestSecondFault -all

DRAWS ?= 200

test-properties: ## the idle timeout, the failover bound and the user's limit, each with DRAWS drawn timings
	go test -count 1 -timeout 3h ./scenarios -run 'Property$$' -draws $(DRAWS) -seed $(SEED)

# NAMES turns the output of list --json into the value of a flag.
NAMES := cut -d '"' -f 4 | paste -s -d , -
MATRIX := $(BUILD)/matrix/stormwatch

matrix-flawed: ## the flawed managers through every seventh scenario; SEED chooses the first
	go build -o $(MATRIX) ./cmd/stormwatch
	$(MATRIX) matrix --strict \
		--manager $$($(MATRIX) list --managers --json - | grep '"caught":' | $(NAMES)) \
		--scenario $$($(MATRIX) list --json - | awk 'NR % 7 == $(SEED) % 7' | $(NAMES))

test-real-time: ## the tests in real time, with the slow ones that make test skips
	go test -count 1 -timeout 1h -p 1 ./harness ./harness/internal/programtest ./harness/cli ./harness/etcdtest ./manager/internal/guard -all
	go test -count 1 -timeout 30m -p 1 ./scenarios ./harness/fault -run 'InRealTime$$' -all
	go -C examples test -count 1 ./lab -all
	go test -count 1 -timeout 30m ./internal/workspace -run TestSpin -patched

test-embedded: ## the reference manager through every scenario on the embedded engine; SCENARIOS='leader-killed no-leader' selects
	go run ./cmd/stormwatch run --engine embedded --seed $(SEED) $(SCENARIOS)

# twice runs tests, and judges their runs again by what etcd delivered to each client. That must not fail a client whose own view was fresh.
twice = kept=$$(mktemp -d) && STORMWATCH_KEEP="$$kept" $(1) && go run ./harness/internal/judge/rejudge -deliveries "$$kept" && rm -r "$$kept"

test-discovery: ## the clients of examples/discovery through every scenario
	$(call twice,go -C examples test -count 1 -timeout 3h ./discovery/... -skip TestLibraryNeedsOnlyEndpoints)

test-watchdog: ## examples/watchdog beside a plain watch, through every scenario
	go -C examples test -count 1 -timeout 3h ./watchdog -run TestNoScenarioGetsWorseVerdict -v

test-contract: ## the ready-made tests with their whole searches, on our own subjects and on real libraries
	go test -count 1 -timeout 3h ./harness/etcdtest/contract -all
	go -C examples/wild test -count 1 -timeout 3h ./contracts

test-memory: ## attend for a simulated day
	go test -count 1 -timeout 3h ./harness/cli/internal/attend -run MemoryStopsGrowingAfterTwoHours -day

test-docs: ## every command of every document, as typed
	go test -count 1 -timeout 2h ./harness/internal/repotest ./cmd/stormwatch -all

# Four minutes on two cores. The first time it also downloads and builds Kubernetes' storage and go-zero, which takes another three.
test-wild: ## tests of widely used libraries: examples/wild
	go -C examples/wild vet ./...
	$(call twice,go -C examples/wild test -count 1 -timeout 30m . ./integration ./promises)

test-programs: ## real programs in other languages: examples/programs. The first run installs them
	examples/programs/install
	$(call twice,go test -timeout 40m ./harness/internal/repotest -run TestTrackRecordProgramsReproduce -count 1 -parallel 4 -all -programs)

test-settings: ## the settings that explain gives for etcdctl, Python and Node, with the effects that it claims; about four minutes
	examples/programs/install
	go -C examples test -count 1 -timeout 20m -parallel 4 ./settings -run 'TestScripts|TestAdvised' -programs $(abspath $(BUILD))/programs

test-haproxy: ## our haproxy.cfg with an old and the built-in etcd; it needs Linux and haproxy. The first run builds them
	for etcd in 3.5.21 $$(go list -m -f '{{slice .Version 1}}' go.etcd.io/etcd/server/v3); do \
		PATH="$$PATH:/usr/sbin" go test -count 1 -timeout 20m ./harness/internal/client/haproxy -all -etcd $$etcd || exit; \
	done

# A default run keeps about half a core busy.
BUGS_AT_ONCE ?= 2

test-bugs: ## how many reported bugs the default run catches: examples/bugs. It takes an hour; BUGS='dead-lease|one-member' selects
test-bugs-third: ## a third of its programs, which SEED chooses
test-bugs test-bugs-third:
	go build -o $(BUILD)/bugs/stormwatch ./cmd/stormwatch
	go -C examples/bugs test -count 1 -timeout 2h -parallel $(BUGS_AT_ONCE) -run 'TestDefaultRun/($(BUGS))' \
		-stormwatch $(abspath $(BUILD))/bugs/stormwatch

test-bugs-third: BUGS = $(word $(shell expr $(SEED) % 3 + 1),^[a-l] ^[m-s] ^[^a-s])

KUBERNETES := $(abspath $(BUILD))/kubernetes
KUBEBUILDER_ASSETS ?= $(KUBERNETES)

test-kubernetes: ## examples/kubernetes/README.md and examples/kubernetes/mistakes. Without KUBEBUILDER_ASSETS, the first run builds an API server in ten minutes
	test -x $(KUBEBUILDER_ASSETS)/kube-apiserver || go -C examples/kubernetes build -o $(KUBERNETES)/kube-apiserver ./apiserver
	go -C examples/kubernetes test ./fence
	go -C examples/kubernetes build -o $(KUBERNETES)/ ./controller ./mistakes
	KUBEBUILDER_ASSETS=$(KUBEBUILDER_ASSETS) go test ./harness/internal/repotest -run 'TestAControllerFails|TestControllerMistakes' -count 1 -timeout 40m \
		-parallel 4 -all -controller $(KUBERNETES)/controller -mistakes $(KUBERNETES)/mistakes

PROMETHEUS := v0.316.0

test-alert: ## the alert of deploy/README.md, in Prometheus' own engine. The first run builds it, which takes a few minutes
	test -x $(BUILD)/promtool || GOBIN=$(abspath $(BUILD)) go install github.com/prometheus/prometheus/cmd/promtool@$(PROMETHEUS)
	go test ./harness/internal/repotest -run TestTheAlert -count 1 -promtool $(abspath $(BUILD))/promtool

test-patroni: ## Patroni, whose replica believes a silent watch: it fails as the track record says. The first time it installs PostgreSQL
	examples/programs/patroni/install
	go build -o $(BUILD)/patroni/stormwatch ./cmd/stormwatch
	$(BUILD)/patroni/stormwatch try examples/programs/patroni/quiet.txt --file examples/programs/patroni.yaml; test $$? -eq 1

test-fidelity: ## our faults beside real operations on etcd processes; it needs Linux and strace. The first run builds etcd
	go test -count 1 -timeout 20m -parallel 2 ./harness/fault/internal/fidelity -all

test-old-etcd: ## the bugs and answers of old etcd versions. The first run builds them
	go test -timeout 30m ./harness -run TestEtcdBugsFixedBetweenVersions -count 1 -old
	go test -timeout 30m ./harness/process -run TestProxiedMemberMatchesEtcd -count 1 -old

# The guide to upgrading etcd names a test for each private name.
SEAM_TESTS = $(shell sed -n '/ Moving to the next etcd$$/,/ Moving to the next Go$$/p' harness/virtual/SEAMS.md | grep -oE 'Test[A-Z][A-Za-z0-9]+' | paste -s -d '|' -)
NEWEST := $(abspath $(BUILD))/newest

test-newest-deps: ## the tests of private names, with etcd's newest patch release and the newest gRPC in a copy of go.mod
	mkdir -p $(NEWEST) && cp go.mod go.sum $(NEWEST)
	go get -modfile=$(NEWEST)/go.mod $(ETCD_MODULES:%=%@patch) google.golang.org/grpc@latest
	GOFLAGS="$$(go env GOFLAGS) -modfile=$(NEWEST)/go.mod -mod=mod" go test -vet=off -count 1 -run '^($(SEAM_TESTS))$$' \
		$$(grep -rlE '^func ($(SEAM_TESTS))\(' ./harness ./scenarios | xargs -n 1 dirname | sort -u)

test-replay-module: ## the same in a user's module, which takes a minute to build
	cd examples && STORMWATCH_REPLAY_BUILD=yes go test ./discovery/stormwatch -run TestASeedReplays -count 1

# Packages with goroutines of our own, where the race detector finds what virtual time cannot show.
RACE := $(addprefix ./harness/,etcdtest/... embedded record schedule)
RACE += $(addprefix ./harness/internal/,inject/... client/managers client/program client/subprocess kubernetes/controller) ./internal/proc ./manager/...

race: ## the tests that benefit from the race detector; it needs a C compiler
	STORMWATCH_TIER=long go test -race -timeout 30m $(RACE)
	go test -race -timeout 30m ./harness/process -processes
	go test -race -timeout 30m ./harness/internal/programtest ./harness/internal/search/trials -run 'Trial|TestFailureIsAnnounced|TestRefillingProgram' -skip TestStartupTrialAddsTheTimeToStart
	go test -race -timeout 30m ./scenarios -run 'TestEachRequestFaultFindsItsBug|TestCheckRunsAfterEachTrial'

# The remaining targets are no steps of make night.

test-all: test-good-managers test-scenarios test-benchmark test-pairs test-properties test-discovery test-memory test-docs ## these eight steps, one after the other

matrix: ## every scenario with every manager: whether each flawed manager is caught by the expected check, and each scenario catches one
	go run ./cmd/stormwatch matrix --strict

race-all: ## every test under the race detector
	STORMWATCH_TIER=long go test -race -timeout 60m ./...

GOOD := reference,many-keys,sound,rereads,rewatches,second-look,no-revision,only-asked,one-endpoint,slow-poller,owner
HURT := naive,poller,guarded,no-grace,always-well,stays-unwell,pinned,gives-up,concurrency,contends-once,retry-storm
RECORDS := $(abspath $(BUILD))/records

records: ## records for testing a change to the checks, see CONTRIBUTING.md
	rm -rf $(RECORDS) && mkdir -p $(RECORDS)/catalogue $(RECORDS)/drawn $(RECORDS)/corpus $(RECORDS)/real
	go build -o $(BUILD)/stormwatch ./cmd/stormwatch
	STORMWATCH_KEEP=$(RECORDS)/catalogue $(BUILD)/stormwatch matrix || true
	for m in $$(echo $(GOOD),$(HURT) | tr , ' '); do \
		STORMWATCH_KEEP=$(RECORDS)/drawn $(BUILD)/stormwatch soak --plain --explain=false --manager $$m --seeds 1-30 --out $(RECORDS)/soak/$$m || true; done
	STORMWATCH_KEEP=$(RECORDS)/corpus go test ./scenarios -run 'TestCorpusSchedules|TestCorpusCatches|RandomSchedules' -count 1
	STORMWATCH_KEEP=$(RECORDS)/real STORMWATCH_TIER=long go test ./harness ./harness/internal/programtest ./harness/cli/internal/attend -count 1

# Replay builds are identical on every machine: with these flags they contain neither the path of the checkout nor code of a C compiler.
replay-build: ## a command in which a seed replays exactly, down to each goroutine switch
	go run ./cmd/stormwatch overlay $(BUILD)/overlay
	CGO_ENABLED=0 go build -trimpath -overlay $(OVERLAY) -o $(BUILD)/stormwatch ./cmd/stormwatch
	$(BUILD)/stormwatch version

# How many drawn schedules test-replay-soak replays. The full check is DRAWN=500 REPEATS=10.
DRAWN ?= 50

test-replay-soak: ## DRAWN drawn schedules, REPEATS times each, each time in a different environment (paths, variables, load), to the same digest
	go run ./cmd/stormwatch overlay $(BUILD)/overlay
	CGO_ENABLED=0 go test -trimpath -overlay $(OVERLAY) ./cmd/stormwatch -run TestADrawnScheduleReplays -count 1 -timeout 12h -need-replay -drawn $(DRAWN) -repeats $(REPEATS)
