package cli

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/harness/cli/internal/gate"
	"github.com/stormwatch/stormwatch/harness/internal/search/soak"
	"github.com/stormwatch/stormwatch/internal/shell"
	"github.com/stormwatch/stormwatch/internal/testutil"
)

// interruptSoak starts a soak and interrupts it before its first run. It returns the soak's standard error, and the arguments of the
// command that the soak prints for resuming.
func interruptSoak(t *testing.T, args ...string) (stderr string, advice []string) {
	t.Helper()
	ctx, interrupt := context.WithCancel(t.Context())
	interrupt()
	c := call(ctx, args...)
	require.Equal(t, exitNotJudged, c.code, c.stderr)
	_, command, found := strings.Cut(c.stderr, "continue with: "+shell.Line(selfCommand()...))
	require.True(t, found, c.stderr)
	return c.stderr, shell.Split(strings.TrimSpace(command))
}

func TestInterruptedSoakAdvisesItsWholeCommand(t *testing.T) {
	t.Chdir(t.TempDir())
	args := []string{"soak", "--for", "1h", "--plain", "--explain=false", "--junit", "last night.xml", "--report", "night.html"}
	_, advice := interruptSoak(t, args...)
	require.Equal(t, append(args, "--resume"), advice)
	_, second := interruptSoak(t, advice...)
	require.Equal(t, advice, second)

	stderr, advice := interruptSoak(t, "soak", "--for", "1h", "--exec", "shop --password open-sesame {alpha}", "--env=DB_KEY=hunter22")
	require.Contains(t, advice, "shop --password *** {alpha}")
	require.NotRegexp(t, "open-sesame|hunter22", stderr)

	require.NoError(t, os.WriteFile("stormwatch.yaml", []byte("exec: till {alpha}\n"), 0o644))
	_, advice = interruptSoak(t, "soak", "--for", "1h")
	require.Equal(t, []string{"soak", "--for", "1h", "--file", "stormwatch.yaml", "--resume"}, advice)
	_, second = interruptSoak(t, advice...)
	require.Equal(t, advice, second)
}

func TestResumeCommandKeepsTheBaselineCommit(t *testing.T) {
	s := clientSoak{against: "main", baseline: &gate.Build{Commit: "0123abcd"}}
	command := s.resumeCommand(newSoak(catalogue()), []string{"soak", "--against=main"})
	require.True(t, strings.HasSuffix(command, " soak --against 0123abcd --resume"), command)
}

func TestSeedsOfDayFollowTheDateInUTC(t *testing.T) {
	midnight := time.Date(2027, time.March, 9, 0, 0, 0, 0, time.UTC)
	require.Equal(t, "20270309000000-20270309999999", seedsOfDay(midnight.In(time.FixedZone("west", -8*3600))))
	require.Equal(t, "20270308000000-20270308999999", seedsOfDay(midnight.Add(-time.Second)))
}

func TestResumeKeepsTheSeedsOfAnEarlierDay(t *testing.T) {
	t.Chdir(t.TempDir())
	before := seedsOfDay(time.Now())
	stderr, _ := interruptSoak(t, "soak", "--seeds", "today", "--plain", "--out", "new", "--resume")
	saved, err := soak.ReadParams("new")
	require.NoError(t, err)
	seeds := fmt.Sprintf("%d-%d", saved.First, saved.Last)
	require.Contains(t, []string{before, seedsOfDay(time.Now())}, seeds)
	require.Contains(t, stderr, "the seeds are "+seeds+"\n")

	earlier := seedsOfDay(time.Now().AddDate(0, 0, -2))
	interruptSoak(t, "soak", "--seeds", earlier, "--plain", "--out", "old")
	stderr, _ = interruptSoak(t, "soak", "--seeds", "today", "--plain", "--out", "old", "--resume")
	require.Contains(t, stderr, "the seeds are "+earlier+"\n")

	require.Contains(t, call(t.Context(), "soak", "--seeds", "tomorrow").stderr, "or today")
}

// setSavedBuild replaces the hash of the build in a soak's parameters.
func setSavedBuild(t *testing.T, dir, build string) {
	t.Helper()
	file := filepath.Join(dir, "soak.json")
	var params map[string]any
	require.NoError(t, json.Unmarshal([]byte(readText(t, file)), &params))
	params["build"] = build
	text, err := json.Marshal(params)
	require.NoError(t, err)
	require.NoError(t, os.WriteFile(file, text, 0o644))
}

func TestResumePassesOnlyTheCodeThatRan(t *testing.T) {
	testutil.SkipIfShort(t)
	dir := t.TempDir()
	args := []string{"soak", "--plain", "--seeds", "3-3", "--explain=false", "--out", dir, "--resume"}
	require.Equal(t, exitPassed, call(t.Context(), args...).code)
	require.Equal(t, exitPassed, call(t.Context(), args...).code, "the same build has run every seed")

	setSavedBuild(t, dir, "0123456789abcdef")
	c := call(t.Context(), args...)
	require.Equal(t, exitUsage, c.code, c.stderr)
	require.Contains(t, c.stderr, "was started by another build")

	// The soak of a program, and a soak of an earlier release, do not record the code that they have tested.
	setSavedBuild(t, dir, "")
	for _, length := range []string{"1h", "2h"} {
		c = call(t.Context(), append(args, "--for", length)...)
		require.Equal(t, exitNotJudged, c.code, c.stderr)
		require.Contains(t, c.stderr, "nothing was left to run")
	}
}
