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

// failpointsEnv is the environment variable that failpoint reads when the process starts. So each of these tests runs in a child process.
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

// A failpoint that GO_FAILPOINTS enables is a fault like any other: it is recorded, and it has an allowance.
func TestExternalFailpointIsRecordedAsFault(t *testing.T) {
	const failpoints = `stormwatch/alpha/m1/client-write=return(1000)`
	if withFailpoints(t, failpoints) {
		return
	}
	r := execute(t, oneMember, plain(), func(w *harness.World) {
		w.StartManager()
		w.Sleep(w.Bounds().Failover())
	})
	require.Equal(t, record.Passed, r.Outcome, r.String())
	require.Len(t, r.Record.Faults, 1)
	f := r.Record.Faults[0]
	require.Equal(t, "GO_FAILPOINTS("+failpoints+")", f.Text)
	want := record.ScopeOf("alpha", 0, "m1")
	want.Slow = time.Second
	require.Equal(t, want, f.Scope)
	require.Greater(t, r.MaxStaleness, r.Record.Bounds().Calm(), "a client in its place waits as long")
	require.Less(t, f.To, time.Duration(0), "nobody heals it")
}

// A view that is staler than the allowance fails, and the evidence names the failpoint.
func TestExternalFailpointAppearsInEvidence(t *testing.T) {
	const failpoints = `stormwatch/alpha/m1/client-write=return(250)`
	if withFailpoints(t, failpoints) {
		return
	}
	c, views := freezableCandidate()
	r := execute(t, oneMember, c, func(w *harness.World) {
		w.StartManager()
		w.Sleep(w.Bounds().Failover())
		views.freezeFor(w, 5*time.Second)
	})
	require.Contains(t, requireFailure(t, r, "freshness"), "since GO_FAILPOINTS("+failpoints+") began")
}

// A failpoint without effect is a mistake of the caller. The error suggests the nearest names.
func TestInvalidExternalFailpointIsUsageError(t *testing.T) {
	for name, wrong := range map[string]struct{ failpoints, want string }{
		"cluster": {`stormwatch/alhpa/m1/wal-save=return("hang")`, `no cluster is called "alhpa"; the nearest: alpha`},
		"member":  {`stormwatch/alpha/m4/wal-save=return("hang")`, `cluster alpha has no member "m4"; the nearest: m1`},
		"point":   {`stormwatch/alpha/m1/wal-svae=return("hang")`, `member alpha/m1 has no point "wal-svae"; the nearest: wal-save`},
		"value":   {`stormwatch/alpha/m1/wal-save=return("hagn")`, `the nearest: hang`},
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

// The error of a cluster that does not start names the failpoints, since they may be the cause.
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
