package controller

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stormwatch/stormwatch/harness/bound"
	"github.com/stormwatch/stormwatch/harness/internal/client/managers"
	"github.com/stormwatch/stormwatch/harness/internal/client/subprocess"
	"github.com/stormwatch/stormwatch/harness/internal/kubernetes/audit"
	"github.com/stormwatch/stormwatch/harness/internal/model/runstate"
	"github.com/stretchr/testify/require"
)

func TestMissingElectionNamespaceNamesTheLine(t *testing.T) {
	missing := errors.New(`unable to start manager {"error": "unable to find leader election namespace: not running in-cluster"}`)
	require.ErrorContains(t, new(replica).ExplainStart(missing), `LeaderElectionNamespace: os.Getenv("POD_NAMESPACE"),`)

	other := errors.New("address already in use")
	require.Equal(t, other, new(replica).ExplainStart(other))
}

func TestCheckOfBusyControllerIsUnfinished(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		run := runstate.New(t.Context(), "busy", bound.Outside(), 0)
		defer run.End()
		r := &replica{group: &group{Group: &managers.Group{Run: run}}}
		failed := subprocess.CheckResult{Failure: "a Pod is missing"}
		workAndFail := func(time.Duration) (subprocess.CheckResult, runstate.SkipError) {
			time.Sleep(10 * time.Second)
			now := run.Elapsed()
			run.Recorder.ControllerWrite(audit.Write{Did: audit.Created, Name: now.String(), UID: now.String(), At: now, Done: now})
			return failed, ""
		}
		run.Recorder.ManagerStarted()

		result, skip := r.ExtendCheck(failed, workAndFail)

		require.Empty(t, skip)
		require.True(t, result.Unfinished)
		require.Regexp(t, "backlog.*a Pod is missing$", result.Failure)
	})
}
