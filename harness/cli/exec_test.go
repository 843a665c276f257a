package cli

import (
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/cli/internal/config"
	"github.com/stormwatch/stormwatch/harness/cli/internal/runner"
	"github.com/stormwatch/stormwatch/harness/schedule"
	"github.com/stormwatch/stormwatch/internal/shell"
	"github.com/stormwatch/stormwatch/internal/testutil"
)

func TestProgramSurvivesScheduleAndBecomesCandidate(t *testing.T) {
	given := runner.Client{Program: &config.Program{
		Exec: harness.Exec{
			Command: `python3 "my client.py" alpha={alpha}`, View: "http://127.0.0.1:{port}/", Kinds: []string{"key"}, Poll: time.Second,
			Ready: time.Minute, OneEndpoint: true, Restart: true,
		},
		Owns: []string{"leader=/it's/"}, Write: []string{"/app/limit={n}", `/x={"n": {n}}`},
	}}
	line := schedule.Schedule{Run: schedule.Run{Manager: given.String()}, Until: time.Second}
	parsed, err := schedule.Parse(line.String())
	require.NoError(t, err)
	read, err := runner.ParseClient(parsed.Run.Manager)
	require.NoError(t, err)
	require.Equal(t, given, read)

	c, err := catalogue().candidateFor(read)
	require.NoError(t, err)
	require.True(t, c.OneEndpoint)
	require.Equal(t, "client.py", c.Name)
	require.Equal(t, "own", c.Workloads[0].Name)
	require.Equal(t, []string{"/app/limit", "/x"}, c.Workloads[0].Prefixes)
	require.Equal(t, "/it's/", c.Workloads[1].Locks[0].Prefix, "it may own the same beside another workload")
}

func TestExecOverridesScheduleManager(t *testing.T) {
	r := call(t.Context(), "try", "manager watching; until 1s", "--exec", "x", "--view", "localhost", "--engine", "virtual")
	require.Equal(t, exitUsage, r.code)
	require.Contains(t, r.stderr, "want a URL such as")
}

func TestProgramFlagUsageErrors(t *testing.T) {
	for want, args := range map[string][]string{
		"want the command that starts your program":     {"--view", "http://127.0.0.1:8080/"},
		"want a URL such as":                            {"--exec", "x", "--view", "localhost"},
		"--view and --ask cannot be combined":           {"--exec", "x", "--view", "http://127.0.0.1/", "--ask", "y"},
		"want a name and a key prefix":                  {"--exec", "x", "--owns", "leader"},
		"want a key and a value with {id} or {n} in it": {"--exec", "x", "--write", "/limit=1"},
		"must not be negative":                          {"--exec", "x", "--poll", "-1s"},
		"none of the others can be; [exec manager]":     {"--exec", "x", "--manager", "watching"},
		"cannot be run with the workload":               {"--exec", "x", "--workload", "y"},
	} {
		r := call(t.Context(), append([]string{"run"}, args...)...)
		require.Equal(t, exitUsage, r.code, args)
		require.Contains(t, r.stderr, want)
	}
}

func TestScheduleCommandNeedsConsent(t *testing.T) {
	file := filepath.Join(t.TempDir(), "theirs.txt")
	ran := file + ".ran"
	program := "--exec " + shell.Quote("touch "+shell.Quote(ran))
	require.NoError(t, os.WriteFile(file, []byte("manager "+program+"\ncluster alpha 1\nuntil 1s\n"), 0o600))
	r := call(t.Context(), "replay", file)
	require.Equal(t, exitUsage, r.code)
	require.Contains(t, r.stderr, "replay "+shell.Quote(file)+" "+program)
	require.NoFileExists(t, ran)
}

func TestStartupFailureStopsRemainingRuns(t *testing.T) {
	testutil.Long(t)
	t.Parallel()
	r := call(t.Context(), "run", "--exec", "echo out of order; exit 3", "--seeds", "1-50")
	require.Equal(t, exitUsage, r.code, r.stderr)
	require.Contains(t, r.stdout, "the program exited before it was ready: exit status 3; it has printed:\nout of order")
	require.Equal(t, 1, strings.Count(r.stdout, "out of order\n"), r.stdout)
}

func TestAdviceForAnEarlyExitFitsTheTraffic(t *testing.T) {
	testutil.Long(t)
	testutil.NeedTool(t, "curl")
	t.Parallel()
	const placeholder, placement = "Pass it {alpha}", "accepts its connections"
	for command, advice := range map[string]string{
		"echo bad flag; exit 1 # {alpha}": "",
		"echo bad flag; exit 1":           placeholder,
		"for url in $(echo {alpha} | tr , ' '); do curl -s $url/version; done; echo bad flag; exit 1": placement,
	} {
		r := call(t.Context(), "run", "hung-leader", "--exec", command)
		require.Equal(t, exitUsage, r.code, r.stderr)
		require.Regexp(t, `(?s)the program exited before it was ready: exit status 1; it has printed:\n.*bad flag`, r.stdout)
		for _, text := range []string{placeholder, placement, "--ask", "view"} {
			require.Equal(t, text == advice, strings.Contains(r.stdout, text), "%q in %s", text, r.stdout)
		}
	}
}

func TestTimeEstimateIncludesScheduleLength(t *testing.T) {
	testutil.Long(t)
	t.Parallel()
	r := call(t.Context(), "try", "--exec", "exit 1", "5s for 2m HangDisk(alpha/leader)")
	require.Contains(t, r.stderr, "this takes about 2m45s")
	r = call(t.Context(), "try", "--exec", "exit 1", "--probe", "true", "5s for 2m HangDisk(alpha/leader)")
	require.Contains(t, r.stderr, "this takes about 3m55s")
}

func TestTimeEstimateAllowsForFailingTrials(t *testing.T) {
	testutil.Long(t)
	t.Parallel()
	c := catalogue()
	c.Scenarios = append(c.Scenarios, harness.Scenario{
		Name: "request-faults", Clusters: oneCluster(1), Body: stayCalm,
		Trials: func(text string) (harness.Scenario, error) {
			s, err := schedule.Parse(text)
			return s.Scenario("trial"), err
		},
	})

	for want, args := range map[string][]string{
		"40s, plus":     {"run", "calm"},
		"40s to 7m0s ":  {"run", "request-faults", "--workers", "6"},
		"40s to 13m20s": {"run", "request-faults", "--workers", "3"},
		"40s to 10m10s": {"run", "request-faults", "--workers", "1", "--trials", "3"},
		"40s to 3m50s":  {"try", "trial running; LoseLease(alpha)"},
	} {
		var output strings.Builder
		Execute(t.Context(), c, append(args, "--exec", "exit 1"), io.Discard, &output)
		require.Contains(t, output.String(), "this takes about "+want)
	}
}

// unflushed is a program that prints a new view every 20 ms, but does not flush its output: grep holds the lines back until its buffer is
// full.
const unflushed = `while sleep 0.02; do
	echo "{\"clusters\": [{\"cluster\": \"alpha\", \"keys\": {\"/services/a\": \"$((n += 1))\"}}]}"
done | grep clusters # {alpha}`

// Stormwatch refuses a program whose views arrive in large buffered blocks, as soon as it sees the second block. Ordinary log lines may
// arrive in such blocks.
func TestProgramMayBufferItsLog(t *testing.T) {
	testutil.Long(t)
	testutil.NeedTool(t, "seq")
	t.Parallel()
	const command = `for block in 1 2; do sleep 2.5; seq 1000; done; sleep 1 # {alpha}`

	r := call(t.Context(), "run", "hung-leader", "--exec", command)

	require.NotContains(t, r.stdout+r.stderr, "it must flush")
	require.Contains(t, r.stdout+r.stderr, "exited")
}

// A mistake in how a program is started, or in the views that it prints, ends the command with a usage error that names the mistake.
func TestProgramMistakesAreUsageErrors(t *testing.T) {
	testutil.Long(t)
	testutil.NeedTool(t, "grep")
	t.Parallel()
	echoView := func(clusters string) string {
		return "echo '{\"clusters\": [" + clusters + "]}'; exec sleep 60 # {alpha}"
	}
	for want, args := range map[string][]string{
		"it must flush each line that it prints": {"--exec", unflushed},
		"{alhpa} stayed as it is":                {"--exec", "true {alhpa}"},
		`unknown field "revison"`:                {"--exec", echoView(`{"cluster": "alpha", "revison": 7}`)},
		"has shown no view of alpha within 1s, only of alfa": {
			"--exec", echoView(`{"cluster": "alfa", "keys": {"/a": "1"}}`),
			"--ready-within", "1s",
		},
		"without one: in alpha, it has not connected to etcd": {"--exec", "exec sleep 60 # {alpha}", "--ready-within", "1s"},
		"more than 1s to start, raise --ready-within":         {"--exec", "exec sleep 60 # {alpha}", "--ready-within", "1s"},
		"it has printed:\nhello\nPass it {alpha} for URLs":    {"--exec", "echo hello; exec sleep 60 # {alpha}", "--ready-within", "1s"},
		"it has printed:\n{\"clusters … (10 bytes, no newline)": {
			"--exec", "printf '{\"clusters'; exec sleep 60 # {alpha}",
			"--ready-within", "1s",
		},
	} {
		r := call(t.Context(), append([]string{"run", "hung-leader"}, args...)...)
		require.Equal(t, exitUsage, r.code, "%v: %s%s", args, r.stdout, r.stderr)
		require.Contains(t, r.stdout+r.stderr, want)
	}
}

// A program may parse a JSON value and encode it again for its view, so a difference in white space must not count as another value.
func TestCustomKeyValuesCompareAsJSON(t *testing.T) {
	w, err := customWorkload([]string{`/app/limit={"limit": {n}}`}, nil)
	require.NoError(t, err)
	require.Equal(t, w.Facts(map[string]string{"/app/limit": `{"limit": 7}`}), w.Facts(map[string]string{"/app/limit": `{"limit":7}`}))
}

// If a program reads other keys than the workload writes, its view stays empty. The error must advise naming the program's keys with
// --write.
func TestViewWithoutWrittenKeysIsUsageError(t *testing.T) {
	testutil.Long(t)
	t.Parallel()
	r := call(t.Context(), "run", "hung-leader", "--exec",
		`echo '{"clusters": [{"cluster": "alpha", "keys": {}}]}'; exec sleep 60 # {alpha}`, "--ready-within", "1s")
	require.Equal(t, exitUsage, r.code, r.stderr)
	require.Contains(t, r.stdout, "none of the keys that are written to alpha, below /counters/, within 1s: name others with --write")
}
