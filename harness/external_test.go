package harness_test

import (
	"os"
	"os/exec"
	"testing"
	"time"

	"github.com/pingcap/failpoint"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/fault"
	"github.com/stormwatch/stormwatch/harness/record"
)

// failpointsEnv is the environment variable that enables failpoints. Package failpoint reads it only when the process starts, so a test
// that needs it runs in a child process.
const failpointsEnv = "GO_FAILPOINTS"

// withFailpoints runs the test again in a child process with these failpoints, and returns true. In the child process it returns false.
func withFailpoints(t *testing.T, switches string) (parent bool) {
	t.Helper()
	if os.Getenv(failpointsEnv) != "" {
		return false
	}
	child := exec.CommandContext(t.Context(), os.Args[0], "-test.run=^"+t.Name()+"$", "-test.v", "-test.timeout=1m")
	child.Env = append(os.Environ(), failpointsEnv+"="+switches)
	out, err := child.CombinedOutput()
	require.NoError(t, err, "%s", out)
	require.Contains(t, string(out), "--- PASS: "+t.Name())
	return true
}

// A failpoint that GO_FAILPOINTS enables counts as a fault like any other. It appears in the record, and it raises the staleness limit.
func TestExternalFailpointIsRecordedAsFault(t *testing.T) {
	const failpoints = `stormwatch/alpha/m1/client-write=return(1000)`
	if withFailpoints(t, failpoints) {
		return
	}
	r := execute(t, oneMember, plain(), func(w *harness.World) {
		w.StartManager()
		w.Sleep(w.Bounds().FaultEstimate())
	})
	require.Equal(t, record.Passed, r.Outcome, r.String())
	require.Len(t, r.Record.Faults, 1)
	f := r.Record.Faults[0]
	require.Equal(t, "GO_FAILPOINTS("+failpoints+")", f.Text)
	want := record.ScopeOf("alpha", 0, "m1")
	want.Slow = time.Second
	require.Equal(t, want, f.Scope)
	require.Greater(t, r.MaxStaleness, r.Record.Bounds().DeliveryTime(), "a client in its place waits as long")
	require.Less(t, f.To, time.Duration(0), "nobody heals it")
}

// If a view exceeds its staleness limit while GO_FAILPOINTS has enabled a failpoint, the run fails, and the evidence names the failpoint.
func TestExternalFailpointAppearsInEvidence(t *testing.T) {
	const failpoints = `stormwatch/alpha/m1/client-write=return(250)`
	if withFailpoints(t, failpoints) {
		return
	}
	c, views := freezableCandidate()
	r := execute(t, oneMember, c, func(w *harness.World) {
		w.StartManager()
		w.Sleep(w.Bounds().FaultEstimate())
		views.freezeFor(w, 5*time.Second)
	})
	require.Contains(t, requireFailure(t, r, "freshness"), "since GO_FAILPOINTS("+failpoints+") began")
}

// A misspelled failpoint in GO_FAILPOINTS would have no effect, so the run ends with a usage error that suggests the nearest valid name.
func TestInvalidExternalFailpointIsUsageError(t *testing.T) {
	for name, wrong := range map[string]struct{ failpoints, want string }{
		"suggests the nearest name for an unknown cluster": {
			`stormwatch/alhpa/m1/wal-save=return("hang")`, `no cluster is called "alhpa"; the nearest: alpha`,
		},
		"suggests the nearest name for an unknown member": {
			`stormwatch/alpha/m4/wal-save=return("hang")`, `cluster alpha has no member "m4"; the nearest: m1`,
		},
		"suggests the nearest name for an unknown failpoint": {
			`stormwatch/alpha/m1/wal-svae=return("hang")`, `member alpha/m1 has no point "wal-svae"; the nearest: wal-save`,
		},
		"suggests the nearest value for an unknown one": {`stormwatch/alpha/m1/wal-save=return("hagn")`, `the nearest: hang`},
	} {
		t.Run(name, func(t *testing.T) {
			if withFailpoints(t, wrong.failpoints) {
				return
			}
			r := execute(t, oneMember, plain(), startManager)
			require.Contains(t, requireNotJudged(t, r), "fault point "+wrong.failpoints+", enabled externally: ")
			require.Contains(t, r.Cause, wrong.want)
			require.True(t, r.Usage)
		})
	}
}

// If a cluster does not start, the error names the failpoints from GO_FAILPOINTS, since they may be the cause.
func TestStartErrorNamesExternalFailpoint(t *testing.T) {
	const failpoints = `stormwatch/alpha/m1/wal-save=return("hang")`
	if withFailpoints(t, failpoints) {
		return
	}
	require.Contains(t, requireNotJudged(t, execute(t, oneMember, plain(), startManager)),
		"start cluster alpha with ["+failpoints+"] enabled externally: ")
}

func TestFollowOutsideRejectsSwitchWithoutEffect(t *testing.T) {
	r := execute(t, oneMember, plain(), func(w *harness.World) {
		w.StartManager()
		for _, wrong := range []struct{ path, terms, want string }{
			{"stormwatch/alpha/m1/wal-sync", `return("hang")`, `enabled externally: member alpha/m1 has no point "wal-sync"`},
			{"stormwatch/alpha/leader/wal-save", `return("hang")`, `cluster alpha has no member "leader"`},
			{"stormwatch/alpha/m1/resolve", `return("drop")`, "drop means nothing at resolve"},
			{"stormwach/alpha/m1/wal-save", `return("hang")`, "want stormwatch/alpha/m1/wal-save"},
		} {
			assert.NoError(t, failpoint.Enable(wrong.path, wrong.terms))
			assert.ErrorContains(t, w.FollowOutside(), wrong.want)
			assert.NoError(t, failpoint.Disable(wrong.path))
		}
		assert.NoError(t, w.FollowOutside())
	})
	require.Empty(t, r.Record.Faults, "a switch without effect must excuse nothing")
}

func TestRecordedSwitchMayOutliveItsMember(t *testing.T) {
	execute(t, threeMembers, plain(), func(w *harness.World) {
		w.StartManager()
		alpha := w.Cluster("alpha")
		follower := alpha.Followers()[0]
		for _, end := range []string{follower.Name() + "/watch-event", alpha.Leader().Name() + "/peer-send/" + follower.Name()} {
			assert.NoError(t, failpoint.Enable("stormwatch/alpha/"+end, "return(1)"))
			defer func() { assert.NoError(t, failpoint.Disable("stormwatch/alpha/"+end)) }()
		}
		assert.NoError(t, w.FollowOutside())

		w.Inject(fault.RemoveMember(follower))
		assert.NotContains(t, alpha.Members(), follower)
		assert.NoError(t, w.FollowOutside())
	})
}
