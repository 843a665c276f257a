package cli

import (
	"bytes"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/fault"
	"github.com/stormwatch/stormwatch/internal/gobuild"
	"github.com/stormwatch/stormwatch/internal/testutil"
)

func TestListNamesEverything(t *testing.T) {
	c := call(t.Context(), "list")
	require.Equal(t, exitPassed, c.code)
	require.Regexp(t, `(?m)^hung-leader +The leader's disk hangs\.$`, c.stdout)
	require.Regexp(t, `(?m)^ +\(May 2026\)$`, c.stdout)
	require.NotContains(t, c.stdout, "()", "by-luck stands for no incident")
	c = call(t.Context(), "list", "--managers")
	require.Equal(t, exitPassed, c.code)
	require.Regexp(t, `(?m)^watching +counters +A read and a watch\.$`, c.stdout)
	c = call(t.Context(), "list", "--workloads")
	require.Equal(t, exitPassed, c.code)
	require.Regexp(t, `\Acounters +One key that counts up\. +\(facts: counter\)\n\z`, c.stdout)
	c = call(t.Context(), "list", "--faults")
	require.Equal(t, exitPassed, c.code)
	for _, d := range fault.All() {
		require.Contains(t, c.stdout, d.Usage+"\n")
		require.Contains(t, c.stdout, d.About)
	}
}

func TestUsageErrors(t *testing.T) {
	testutil.SkipIfShort(t)
	dir := t.TempDir()
	existing := filepath.Join(dir, "results.json")
	require.NoError(t, os.WriteFile(existing, []byte("precious"), 0o600))
	notASchedule := filepath.Join(dir, "notes.txt")
	require.NoError(t, os.WriteFile(notASchedule, []byte("HangDisk(alpha/leader)\nbuy milk\n"), 0o600))
	for name, c := range map[string]struct {
		args []string
		want string
	}{
		"run refuses an unknown scenario and suggests the nearest": {
			[]string{"run", "hung-leader-disk", "--json", existing},
			`no scenario is called "hung-leader-disk"; the nearest: hung-leader`,
		},
		"run refuses an unknown manager and suggests the nearest": {
			[]string{"run", "--manager", "poling", "--json", existing},
			`no manager is called "poling"; the nearest: polling`,
		},
		"run refuses a workload that the manager does not support": {
			[]string{"run", "--workload", "tidb", "--json", existing},
			`the manager polling cannot be run with the workload "tidb"; it supports [counters]`,
		},
		"run refuses an unknown engine and lists the engines": {
			[]string{"run", "--engine", "embeded", "--json", existing},
			`no engine is called "embeded"; there are virtual, embedded, process and all`,
		},
		"run refuses a seed that is not a number": {
			[]string{"run", "--seed", "soon"}, `invalid argument "soon" for "--seed"`,
		},
		"run refuses a range of seeds without an end": {
			[]string{"run", "--seeds", "1-"}, "want the first and the last seed, such as 1-100",
		},
		"run refuses --seed together with --seeds": {[]string{"run", "--seed", "1", "--seeds", "1-100"}, "[seed seeds]"},
		"run refuses --within for an unknown fault": {
			[]string{"run", "--within", "HungDisk=3s"}, `no fault is called "HungDisk"; the nearest: HangDisk`,
		},
		"run refuses an unknown value of --transcript": {
			[]string{"run", "--transcript=long"}, "--transcript=long: want no value, or full",
		},
		"run refuses an unknown flag": {
			[]string{"run", "--fast"}, "unknown flag: --fast; see cli.test run --help",
		},
		"an unknown command is refused and the nearest is suggested": {[]string{"rum"}, `no command is called "rum"; the nearest: run`},
		"list refuses an argument": {
			[]string{"list", "things"}, `list takes no arguments, but got "things"; see cli.test list --help`,
		},
		"list refuses --managers together with --faults": {
			[]string{"list", "--managers", "--faults"}, "[managers faults workloads problems]",
		},
		"run refuses a --json file in a missing folder": {
			[]string{"run", "--json", filepath.Join(dir, "no", "such", "folder")}, "--json: open",
		},
		"bench refuses an argument": {
			[]string{"bench", "things"}, `bench takes no arguments, but got "things"; see cli.test bench --help`,
		},
		"lab refuses an argument": {
			[]string{"lab", "things"}, `lab takes no arguments, but got "things"; see cli.test lab --help`,
		},
		"the command fault refuses to run without an argument": {
			[]string{"fault"}, "fault needs a fault such as 'HangDisk(alpha/leader)'; see cli.test fault --help",
		},
		"heal refuses two faults at once": {
			[]string{"heal", "HangDisk(alpha/m1)", "HangDisk(alpha/m2)"},
			"heal takes one argument, a fault such as 'HangDisk(alpha/leader)'",
		},
		"report refuses a file that --record did not write": {
			[]string{"report", notASchedule}, notASchedule + ": run 1 was not written by --record",
		},
		"try refuses to run without a schedule": {
			[]string{"try"}, "try needs a schedule file, - for standard input, or a schedule such as",
		},
		"try refuses an argument that is neither a file nor a schedule": {
			[]string{"try", "incident.txt"},
			`"incident.txt" is neither a file nor a schedule; want a file, or a step such as`,
		},
		"try refuses a file with an invalid step and names the line": {
			[]string{"try", notASchedule}, "schedule " + notASchedule + `: line 2: no fault is called "buy"`,
		},
		"try refuses a fault in an unknown cluster": {
			[]string{"try", "HangDisk(gamma/leader)"},
			`HangDisk(gamma/leader): no cluster is called "gamma"; there are alpha, beta`,
		},
		"try refuses a schedule without steps":             {[]string{"try", "cluster alpha 3;"}, "the schedule has no step and no until"},
		"try refuses a folder in place of a schedule file": {[]string{"try", dir}, "is a directory"},
		"matrix refuses an unknown scenario": {
			[]string{"matrix", "--scenario", "hung", "--json", existing},
			`no scenario is called "hung"; the nearest: hung-leader`,
		},
		"matrix refuses an unknown manager": {
			[]string{"matrix", "--manager", "poling", "--json", existing},
			`no manager is called "poling"; the nearest: polling`,
		},
		"matrix refuses an unsupported workload": {
			[]string{"matrix", "--workload", "tidb", "--json", existing}, `cannot be run with the workload "tidb"`,
		},
		"bench refuses zero runs": {[]string{"bench", "--runs", "0"}, "--runs 0: want at least 1"},
		"bench refuses a plot in an unsupported format": {
			[]string{"bench", "--plot", "x.gif"}, "--plot: x.gif: want a name that ends in .svg or .png or .pdf",
		},
		"bench refuses to sweep an unknown interval": {
			[]string{"bench", "--sweep", "elecion=2s"},
			`--sweep: no interval is called "elecion"; the nearest: election`,
		},
		"bench refuses to sweep an election timeout under five heartbeats": {
			[]string{"bench", "--sweep", "election=200ms"}, "election timeout 200ms is under five heartbeats",
		},
		"bench refuses --sweep on an engine that runs in real time": {
			[]string{"bench", "--sweep", "election=2s", "--engine", "all"},
			"--sweep needs the virtual engine",
		},
		"bench refuses an unknown engine": {[]string{"bench", "--engine", "real"}, `no engine is called "real"`},
		"bench refuses an unknown case and suggests the nearest": {
			[]string{"bench", "--case", "hung"}, `no case is called "hung"; the nearest: hung-leader-disk`,
		},
		"bench refuses an unknown manager": {
			[]string{"bench", "--manager", "nobody"}, `no manager is called "nobody"`,
		},
		"soak refuses to run without --seeds or --for": {
			[]string{"soak"}, "say how much to run: --seeds 1-1000, or --for 8h, or both",
		},
		"soak refuses a duration of zero": {[]string{"soak", "--for", "0s"}, "--for 0s: want a positive duration"},
		"soak refuses a shard index that is out of range": {
			[]string{"soak", "--seeds", "1-2", "--shard", "4/4"},
			`shard "4/4": want a zero-based index and the number of shards`,
		},
		"soak refuses more than one engine": {[]string{"soak", "--seeds", "1-2", "--engine", "all"}, "--engine all: want one engine"},
		"soak refuses an unknown manager": {
			[]string{"soak", "--seeds", "1-2", "--manager", "poling"},
			`no manager is called "poling"; the nearest: polling`,
		},
		"soak refuses a negative number of workers": {
			[]string{"soak", "--seeds", "1-2", "--workers", "-1"}, "--workers -1: want a positive number",
		},
		"matrix refuses a negative --limit": {[]string{"matrix", "--limit", "-1s"}, "must not be negative"},
		"soak refuses an output directory that is not empty": {
			[]string{"soak", "--seeds", "1-2", "--out", dir},
			dir + " is not empty: use --resume to continue the soak in it",
		},
		"soak refuses to resume in a directory without soak.json": {
			[]string{"soak", "--seeds", "1-2", "--out", dir, "--resume"},
			dir + " has no soak.json: it is not a soak directory",
		},
		"merge refuses to run without a directory": {
			[]string{"merge"}, "merge needs the directories of a soak, or of its shards",
		},
		"merge refuses a directory that holds no soak": {[]string{"merge", dir}, dir + " is not a soak directory"},
		"merge refuses a --known file that does not exist": {
			[]string{"merge", dir, "--known", filepath.Join(dir, "none")}, "--known: open",
		},
		"help refuses an unknown command and suggests the nearest": {
			[]string{"help", "rum"}, `no command is called "rum"; the nearest: run`,
		},
		"completion refuses an unknown shell": {
			[]string{"completion", "tcsh"}, `no shell is called "tcsh"; the nearest: `,
		},
		"bench refuses a fault on a member that does not exist": {
			[]string{"bench", "--fault", "Kill(alpha/m7)"}, "there is no member alpha/m7",
		},
		"try refuses an invalid time after until": {[]string{"try", "until 8d"}, `"8d" is not a valid time`},
		"try refuses a schedule that is split over several arguments": {
			[]string{"try", "HangDisk(alpha/leader)", "for", "30s"}, "an argument with spaces needs quotes",
		},
		"bench refuses a fault without its arguments": {
			[]string{"bench", "--fault", "HangDisk"}, "--fault: fault \"HangDisk\": want HangDisk(a member",
		},
	} {
		t.Run(name, func(t *testing.T) {
			got := call(t.Context(), c.args...)
			require.Equal(t, exitUsage, got.code, got.stderr)
			require.Contains(t, got.stderr, c.want)
			require.Empty(t, got.stdout)
		})
	}
	kept, err := os.ReadFile(existing)
	require.NoError(t, err)
	require.Equal(t, "precious", string(kept), "a call that could not run wrote over a file")
}

func TestInvalidCatalogueIsRejected(t *testing.T) {
	m := catalogue().Candidates[0]
	idle := m
	idle.Name, idle.Workloads = "idle", nil
	lost, unmade := m, m
	lost.Name, lost.Workloads = "lost", []*harness.Workload{nil}
	unmade.Name, unmade.New = "unmade", nil
	calm := catalogue().Scenarios[0]
	for want, c := range map[string]Catalogue{
		"the catalogue has no candidate: cli.Main needs at least one manager to test": {},
		"candidate idle names no workload":                                            {Candidates: []harness.Candidate{m, idle}},
		"candidate lost has a nil workload":                                           {Candidates: []harness.Candidate{m, lost}},
		"candidate unmade lacks New":                                                  {Candidates: []harness.Candidate{unmade}},
		`two candidates are called "polling"`:                                         {Candidates: []harness.Candidate{m, m}},
		`two scenarios are called "calm"`: {
			Candidates: []harness.Candidate{m},
			Scenarios:  []harness.Scenario{calm, calm},
		},
		"this command's catalogue has no scenario:": {Candidates: []harness.Candidate{m}},
	} {
		var out, err bytes.Buffer
		require.Equal(t, exitUsage, Execute(t.Context(), c, []string{"run"}, &out, &err))
		require.Contains(t, err.String(), want)
	}
}

func TestVersionPrintsBuildKind(t *testing.T) {
	c := call(t.Context(), "version")
	require.Equal(t, exitPassed, c.code)
	require.Contains(t, c.stdout, "etcd 3.")
	if gobuild.IsReplayBuild() {
		require.Contains(t, c.stdout, "replay build")
	} else {
		require.Contains(t, c.stdout, "plain build")
	}
	require.Equal(t, c, call(t.Context(), "--version"))
}

func TestOverlayWritesToGivenDirectory(t *testing.T) {
	toolchain, err := gobuild.Command{}.FindToolchain(t.Context())
	require.NoError(t, err)
	if toolchain.Downloaded { // the overlay command refuses a downloaded toolchain, and advises these settings
		t.Setenv("GOTOOLCHAIN", "local")
		t.Setenv("GOROOT", toolchain.Root)
		t.Setenv("PATH", filepath.Dir(toolchain.Program()))
	}

	dir := filepath.Join(t.TempDir(), "overlay")
	c := call(t.Context(), "overlay", dir)
	require.Equal(t, exitPassed, c.code, c.stderr)
	require.Equal(t, filepath.Join(dir, "overlay.json")+"\n", c.stdout)
	require.FileExists(t, filepath.Join(dir, "overlay.json"))
	c = call(t.Context(), "overlay")
	require.Equal(t, exitUsage, c.code)
	require.Contains(t, c.stderr, "overlay needs a directory to write to, such as .build/overlay")
}
