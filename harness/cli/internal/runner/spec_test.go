package runner

import (
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/cli/internal/config"
)

func TestRunLimitsOverrideCandidateLimits(t *testing.T) {
	of := func(name string, limit time.Duration) map[string]time.Duration {
		return map[string]time.Duration{name: limit}
	}
	own := harness.Limits{Any: time.Hour, Of: of("Freeze", time.Minute)}
	require.Equal(t, own, own.With(harness.Limits{}))
	require.Equal(t, harness.Limits{Any: time.Second, Of: map[string]time.Duration{}},
		own.With(harness.Limits{Any: time.Second}),
		"a limit for every fault is one for that too which had its own")
	require.Equal(t, harness.Limits{Any: time.Hour, Of: of("Freeze", time.Second)},
		own.With(harness.Limits{Of: of("Freeze", time.Second)}))
	require.Equal(t, of("Freeze", time.Minute), own.Of, "the candidate's own limits were changed")
}

func TestTimeLimitGrowsWithSchedule(t *testing.T) {
	virtual := Engine{Kind: Virtual}
	long := ScenarioRef{Schedule: "until 10m"}
	require.Equal(t, 2*time.Minute, long.limit(virtual))
	require.Equal(t, 22*time.Minute, long.limit(Engine{Kind: Embedded}))
	require.Equal(t, 2*time.Minute+time.Second, ScenarioRef{Schedule: "until 10m;" + strings.Repeat("Apply(alpha);", 10)}.limit(virtual))
	require.Equal(t, 5*time.Minute, ScenarioRef{Name: "calm"}.limit(virtual))
}

func TestChildGetsAbsoluteProgramDir(t *testing.T) {
	t.Chdir(t.TempDir())
	specs := []Spec{{Client: Client{Program: &config.Program{Exec: harness.Exec{Command: "x --password hunter2", Dir: "app"}}}}}
	require.NoError(t, writeSpecs(specFile, specs))
	text, err := os.ReadFile(specFile)
	require.NoError(t, err)
	var read []Spec
	require.NoError(t, json.Unmarshal(text, &read))
	dir, err := os.Getwd()
	require.NoError(t, err)
	want := harness.Exec{Command: "x --password hunter2", Dir: filepath.Join(dir, "app")}
	require.Equal(t, &config.Program{Exec: want}, read[0].Client.Program)
	require.Equal(t, "app", specs[0].Client.Program.Dir, "other runs share the program")
}
