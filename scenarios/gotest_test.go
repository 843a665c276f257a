package scenarios_test

import (
	"context"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/embedded"
	"github.com/stormwatch/stormwatch/harness/virtual"
	"github.com/stormwatch/stormwatch/internal/testutil"
	"github.com/stormwatch/stormwatch/scenarios"
)

// userTestVariable is the environment variable that marks a child process, in which a test acts as a user's test so that the parent can
// check its output.
const userTestVariable = "STORMWATCH_USER_TEST"

// Each row is a user's test whose output is checked. Most of those tests fail on purpose, so each runs in a child process.
func TestGoTestOutput(t *testing.T) {
	testutil.Long(t)
	const timeline = `\[ *[\d.]+s\] .* a line of the timeline`
	withOptions := func(o ...scenarios.Options) func(*testing.T) {
		return func(t *testing.T) { scenarios.Test(t, scenarios.Reference(), o...) }
	}
	withKnown := func(known string) func(*testing.T) {
		return func(t *testing.T) {
			names := []string{"hung-leader-disk", "hung-follower-disk"}
			scenarios.Test(t, managerByName(t, "naive"), scenarios.Options{Scenarios: names, Known: known})
		}
	}
	const hang = "cluster alpha 3\nwatch alpha/leader\n0s for 30s HangDisk(alpha/leader)\n"
	withSchedule := func(manager, text, known string) func(*testing.T) {
		return func(t *testing.T) {
			dir := t.TempDir()
			require.NoError(t, os.WriteFile(filepath.Join(dir, "last night.txt"), []byte(text), 0o600))
			require.NoError(t, os.WriteFile(filepath.Join(dir, "README.md"), []byte("no schedule"), 0o600))
			o := scenarios.Options{Scenarios: []string{"owner-blackholed"}, Workload: "services", Schedules: dir, Known: known}
			scenarios.Test(t, managerByName(t, manager), o)
		}
	}
	runBody := func(t *testing.T, e harness.Engine, last func(*harness.World)) {
		s := harness.Scenario{Name: "own", Clusters: []harness.Spec{{Name: "alpha", Members: 1}}, Body: func(w *harness.World) {
			w.StartManager()
			w.Note("a line of the timeline")
			last(w)
		}}
		harness.Run(t, e, s, scenarios.Reference(), harness.Options{})
	}

	for _, c := range []struct {
		name   string
		test   func(*testing.T)
		passes bool
		want   []string
		absent string
	}{
		{
			name:   "prints the recovery time of a pass and the reason for a skip",
			test:   withOptions(scenarios.Options{Scenarios: []string{"leader-killed", "owner-blackholed"}, Workload: "services"}),
			passes: true,
			want: []string{
				`--- PASS: \S+/leader-killed`, `recovered in [\d.]+s; the failover bound is [\d.]+s`,
				`--- SKIP: \S+/owner-blackholed`, "the workload services has none",
				`failover within the derived bound of 11.95s: held in 1 run, worst [\d.]+s \(leader-killed\)`,
			},
		},
		{
			name: "names the engine that the options choose",
			test: withOptions(scenarios.Options{Scenarios: []string{"owner-blackholed"}, Engine: embedded.Engine{}}),
			want: []string{"owner-blackholed on embedded", "every run was skipped"},
		},
		{
			name: "prints the masked log of a failing manager and then the list of problems",
			test: func(t *testing.T) {
				naive := managerByName(t, "naive")
				c := naive
				c.New = func(s harness.Setup) (harness.Manager, error) {
					for i := range 30 {
						s.Log.Sugar().Infof("step %d at https://shop:hunter2@etcd", i)
					}
					return naive.New(s)
				}
				scenarios.Test(t, c, scenarios.Options{Scenarios: []string{"leader-unheard", "hung-follower-disk"}})
			},
			want: []string{
				`incident: etcd #8673`, `the end of the manager's log:\n.* step 10 `, `step 29 at https://\*+@etcd`,
				`(?s)step 29.*naive has 2 problems:.*1\. stale-watch: .*Seen in: [^\n]*leader-unheard`,
			},
		},
		{
			name: "explains a failure once and refers to it from the next scenario",
			test: withKnown("false-health"),
			want: []string{
				`: hung-follower-disk FAILED: stale-watch \(see hung-leader-disk\)\n`, `\n +known: false-health\n`,
				`gotest_test.go:\d+: hung-leader-disk on virtual with the manager naive: FAILED\n +stale-watch: `,
				`the failover bound is 11.95 s.\n(.*\n){2,7} +Fix: .*\n +freshness: `,
				`the scenario out.\n.*any-outage stands for .*\n.*Options.Known:\n +any-outage: stale-watch\n--- FAIL`,
			},
			absent: `hung-follower-disk on virtual|\d\. false-health`,
		},
		{
			name:   "passes with a short line if all failures are listed as known",
			test:   withKnown("stale-watch # see the tracker\nfalse-health"),
			passes: true,
			want:   []string{`: hung-leader-disk failed as known: stale-watch, false-health\n`},
			absent: `problem|incident`,
		},
		{
			name: "passes with the lines that it has printed",
			test: withKnown("any-outage: stale-watch\nany-outage: false-health"), passes: true,
			want: []string{`: hung-leader-disk failed as known: stale-watch, false-health\n`},
		},
		{
			name:   "fails before any run if the known failures misspell a scenario",
			test:   withKnown("hung-leader-dsk: stale-watch"),
			want:   []string{`Options.Known: no scenario is called "hung-leader-dsk"; the nearest: hung-leader-disk`},
			absent: `hung-follower-disk`,
		},
		{
			name: "fails for a saved schedule and prints the line that accepts it",
			test: withSchedule("naive", hang, ""),
			want: []string{`--- FAIL: \S+/last_night`, `Options.Known:\n +any-outage: stale-watch`},
		},
		{
			name: "passes if the failure of a saved schedule is known",
			test: withSchedule("naive", hang, "last_night: stale-watch, false-health"), passes: true,
			want: []string{`last_night failed as known: stale-watch`},
		},
		{
			name: "passes a saved schedule that the client survives",
			test: withSchedule("reference", hang, ""), passes: true,
			want: []string{`--- PASS: \S+/last_night`},
		},
		{
			name: "applies the limit of a saved schedule",
			test: withSchedule("reference", "within 1s\n"+hang, ""), want: []string{`--- FAIL: \S+/last_night`, "freshness"},
		},
		{
			name: "applies the workload of a saved schedule",
			test: withSchedule("reference", "workload tdib\n"+hang, ""), want: []string{`"tdib"`},
		},
		{
			name: "names a saved schedule that cannot be parsed",
			test: withSchedule("reference", "Hang(", ""), want: []string{`last night.txt: `},
		},
		{
			name: "suggests the nearest name for a misspelt scenario",
			test: withOptions(scenarios.Options{Scenarios: []string{"leader-kiled"}}),
			want: []string{`no scenario is called "leader-kiled"; the nearest: leader-killed`},
		},
		{
			name: "suggests the nearest name for a misspelt list of scenarios",
			test: withOptions(scenarios.Options{Scenarios: []string{"pull-request", "pull_request"}}),
			want: []string{`no scenario is called "pull_request"; the nearest: pull-request`},
		},
		{
			name: "fails if it is given two Options",
			test: withOptions(scenarios.Options{}, scenarios.Options{}), want: []string{"want at most one"},
		},
		{
			name: "fails if the options share one virtual engine among the scenarios",
			test: withOptions(scenarios.Options{Engine: virtual.New(t, 1)}), want: []string{"leave Engine nil"},
		},
		{
			name: "prints the cause and the timeline of a run that is not judged",
			test: func(t *testing.T) {
				runBody(t, virtual.New(t, 1), func(w *harness.World) { w.Abort(errors.New("gave up")) })
			},
			want: []string{"not judged: gave up", timeline},
		},
		{
			name: "prints the timeline if the scenario calls Error",
			test: func(t *testing.T) { runBody(t, virtual.New(t, 1), func(*harness.World) { t.Error("wrong") }) },
			want: []string{timeline},
		},
		{
			name: "prints the timeline if the scenario calls Fatal",
			test: func(t *testing.T) { runBody(t, virtual.New(t, 1), func(*harness.World) { t.Fatal("wrong") }) },
			want: []string{timeline},
		},
		{
			name: "prints the timeline if the scenario calls Fatal in real time",
			test: func(t *testing.T) { runBody(t, embedded.Engine{}, func(*harness.World) { t.Fatal("wrong") }) },
			want: []string{timeline},
		},
	} {
		t.Run(c.name, func(t *testing.T) {
			if os.Getenv(userTestVariable) != "" {
				c.test(t)
				return
			}

			child := exec.CommandContext(t.Context(), os.Args[0], "-test.v", "-test.run=^TestGoTestOutput$/^"+c.name+"$")
			child.Env = append(os.Environ(), userTestVariable+"=yes")
			output, err := child.CombinedOutput()

			require.Equal(t, c.passes, err == nil, "%v\n%s", err, output)
			assert.NotContains(t, string(output), "panic")
			for _, want := range c.want {
				assert.Regexp(t, want, string(output))
			}
			if c.absent != "" {
				assert.NotRegexp(t, c.absent, string(output))
			}
		})
	}
}

func TestProblemOfEveryScenarioIsPrintedOnce(t *testing.T) {
	testutil.Long(t)
	if os.Getenv(userTestVariable) != "" {
		leaks := harness.NewClient("mine", func(ctx context.Context, given *clientv3.Client) error {
			client, err := clientv3.New(clientv3.Config{Endpoints: given.Endpoints()}) // never closed
			if err != nil {
				return err
			}
			return plainWatcher("/config/")(ctx, client)
		}, harness.Keys(map[string]string{"/config/limit": "17"}))
		names := []string{"leader-moved", "leader-killed", "hung-leader-disk", "leader-restarted"}
		scenarios.Test(t, leaks, scenarios.Options{Scenarios: names})
		return
	}

	child := exec.CommandContext(t.Context(), os.Args[0], "-test.run=^"+t.Name()+"$")
	child.Env = append(os.Environ(), userTestVariable+"=yes")
	output, _ := child.CombinedOutput() // the test fails on purpose
	text := string(output)
	require.Equal(t, 2, strings.Count(text, "stormwatch explain close-leak"), "want it in one subtest and in the summary: %s", text)
	require.Equal(t, 2, strings.Count(text, "only close-leak, as in every scenario above"), text)
	require.Regexp(t, `(?s)1\. stale-watch.*2\. close-leak`, text)
	require.Contains(t, text, "close-leak shows in 4 scenarios. 3 of them have no other problem.")
}

func TestSavedScheduleKeepsItsSeed(t *testing.T) {
	if testutil.Delegated(t) {
		return
	}
	testutil.SkipIfShort(t)
	var draws []float64 // the first random number of each run, which depends on its seed
	c := scenarios.Reference()
	start := c.New
	c.New = func(s harness.Setup) (harness.Manager, error) {
		draws = append(draws, s.Rand())
		return start(s)
	}
	dir := filepath.Join(t.TempDir(), "failures")
	one := []string{"leader-killed"}
	scenarios.Test(t, c, scenarios.Options{Scenarios: one, Seed: 5, Schedules: dir}) // the folder is missing
	require.NoError(t, os.Mkdir(dir, 0o755))
	scenarios.Test(t, c, scenarios.Options{Scenarios: one, Seed: 17, Schedules: dir}) // the folder is empty
	require.Len(t, draws, 2)
	of5, of17 := draws[0], draws[1]
	require.NotEqual(t, of5, of17)

	require.NoError(t, os.WriteFile(filepath.Join(dir, "a.txt"), []byte("seed 17; until 1s"), 0o600))
	require.NoError(t, os.WriteFile(filepath.Join(dir, "b.txt"), []byte("until 1s"), 0o600))
	draws = nil
	scenarios.Test(t, c, scenarios.Options{Scenarios: one, Seed: 5, Schedules: dir})
	require.Equal(t, []float64{of5, of17, of5}, draws)
}

func TestSchedulesMayBeNestedOrOneFile(t *testing.T) {
	if testutil.Delegated(t) {
		return
	}
	testutil.SkipIfShort(t)
	runs := 0
	c := scenarios.Reference()
	start := c.New
	c.New = func(s harness.Setup) (harness.Manager, error) {
		runs++
		return start(s)
	}
	dir := t.TempDir()
	require.NoError(t, os.CopyFS(dir, fstest.MapFS{
		"2027/a.txt": {Data: []byte("until 1s")}, "B.TXT": {Data: []byte("until 1s")}, "._B.TXT": {Data: []byte{0, 5}},
	}))

	for name, schedules := range map[string]int{dir: 2, dir + "/2027/..": 2, dir + "/B.TXT": 1} {
		runs = 0
		scenarios.Test(t, c, scenarios.Options{Scenarios: []string{"leader-killed"}, Schedules: name})
		require.Equal(t, 1+schedules, runs, name)
	}
}
