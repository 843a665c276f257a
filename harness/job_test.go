//go:build unix

package harness_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/embedded"
	"github.com/stormwatch/stormwatch/harness/record"
	"github.com/stormwatch/stormwatch/harness/schedule"
	"github.com/stormwatch/stormwatch/internal/testutil"
)

func trialScenario(text string) (harness.Scenario, error) {
	s, err := schedule.Parse(text)
	return s.Scenario("a-test"), err
}

// executeJob runs a job that can call etcdFunctions, in one schedule or else in all of its trials.
func executeJob(t *testing.T, text string, e harness.Exec) *harness.Result {
	t.Helper()
	testutil.SkipIfShort(t)
	t.Parallel()

	s := harness.Scenario{Name: "a-test", Clusters: oneMember, Trials: trialScenario}
	if text != "" {
		var err error
		s, err = trialScenario(text)
		require.NoError(t, err)
	}

	e.Job = true
	return harness.Repeat(t, func() *harness.Result {
		return harness.Execute(t.Context(), embedded.Engine{}, s, withEtcdFunctions(e).Candidate(), harness.Options{})
	})
}

const (
	refusedPut = "trial startup; RefuseRequest(alpha, 1, Put:/a)"
	lostPut    = "trial startup; LoseResponse(alpha, 1, Put:/a)"
)

func TestJobIsJudgedByItsExitAndCheck(t *testing.T) {
	for name, c := range map[string]struct {
		quick       bool
		trial       string
		job         harness.Exec
		fails, text string
	}{
		"false success": {
			quick: true,
			trial: "trial startup; RefuseRequest(alpha, 1, Put@2:/a)",
			job:   harness.Exec{Command: "put /a busy; put /a done 2>&- || echo Success", Check: "has /a done"},
			fails: "end state", text: "Put of /a (number 2), the job exited with status 0, but your check failed",
		},
		"fails with a lock, and succeeds in a second run": {
			quick: true,
			trial: refusedPut,
			job: harness.Exec{
				Command: "grant 7; put /lock me 7; put /a done",
				Check:   "has /a done; ! has /lock me",
			},
			text: "the job needed a second run in 1 trial",
		},
		"refuses a second run when it is done": {
			trial: lostPut,
			job:   harness.Exec{Command: "mkdir {dir}/started; put /a done", Check: "has /a done"},
			text:  "failed in its second run too in 1 trial, first after etcd lost the response to one Put of /a; your check passed",
		},
		"wants manual recovery": {
			trial: refusedPut,
			job:   harness.Exec{Command: "mkdir {dir}/started; put /a done", Check: "has /a done"},
			fails: "recovery", text: "A second run failed too, and so did your check",
		},
		"is not idempotent": {
			trial: lostPut,
			job:   harness.Exec{Command: "if has /a once; then put /a twice; else put /a once; fi", Check: "has /a once"},
			fails: "recovery", text: "A second run exited with status 0, but your check failed",
		},
		"crashes": {
			trial: refusedPut,
			job:   harness.Exec{Command: "put /a done || { echo panic: runtime error: index out of range; exit 2; }"},
			fails: "no crash", text: "the job crashed: exit status 2",
		},
		"hangs": {
			trial: refusedPut,
			job:   harness.Exec{Command: "put /a done || sleep 1000", Within: harness.Limits{Any: 10 * time.Second}},
			fails: "no crash", text: "the job hung for",
		},
		"outlasts its limit only during the fault": {
			trial: "trial startup; StallRead(alpha, 1, Range)",
			job:   harness.Exec{Command: "get /a || get /a", Within: harness.Limits{Any: 5 * time.Second}},
			text:  "looked only for hangs and crashes",
		},
	} {
		t.Run(name, func(t *testing.T) {
			if !c.quick {
				skipUnlessAll(t)
			}

			r := executeJob(t, c.trial, c.job)
			require.Contains(t, r.String(), c.text)
			if c.fails == "" {
				require.Equal(t, record.Passed, r.Outcome, r)
			} else {
				require.Equal(t, []string{c.fails}, r.FailedOracles(), r)
				require.Empty(t, r.Failed()[0].Diagnosis)
			}
		})
	}
}

func TestJobUsageErrors(t *testing.T) {
	for cause, c := range map[string]struct {
		trial string
		job   harness.Exec
	}{
		"the job fails without a fault":     {job: harness.Exec{Command: "put /a done; exit 3"}},
		"the check fails without a fault":   {job: harness.Exec{Command: "put /a done", Check: "has /b done"}},
		"the check cannot be run":           {job: harness.Exec{Command: "put /a done", Check: "no-such-command"}},
		"the job has not connected to etcd": {job: harness.Exec{Command: "true", Setup: "put /a done", Check: "has /a done"}},
		"the job did not exit within 1s":    {job: harness.Exec{Command: "sleep 1000", Ready: time.Second}},
		"a trial of a job begins at startup": {
			trial: "trial running; RefuseRequest(alpha, 1, Put)", job: harness.Exec{Command: "put /a done"},
		},
	} {
		t.Run(cause, func(t *testing.T) {
			skipUnlessAll(t)

			r := executeJob(t, c.trial, c.job)
			require.True(t, r.Usage, r)
			require.Contains(t, r.Cause, cause)
		})
	}
}

func TestJobSkipsScenariosForServices(t *testing.T) {
	r := executeJob(t, "HangDisk(alpha/leader) for 30s", harness.Exec{Command: "put /a done"})
	require.Equal(t, record.NotAsked, r.Outcome)
	require.Contains(t, r.Cause, "a job gets only trials")
}

func TestFaultThatMissesAJobTestsNothing(t *testing.T) {
	skipUnlessAll(t)

	r := executeJob(t, refusedPut, harness.Exec{Command: "put /b done", Setup: "put /a setup", Check: "put /a check"})
	require.Equal(t, record.NotAsked, r.Outcome, r)
	require.Contains(t, r.Cause, "made no Put of /a")
}

func TestJobForOneURLIsConfirmedWithOneMember(t *testing.T) {
	skipUnlessAll(t)

	r := executeJob(t, "", harness.Exec{Command: "curl -sSf {alpha}/version; put /a done || true", Check: "has /a done"})
	require.Equal(t, []string{"end state"}, r.FailedOracles(), r)
	require.Equal(t, refusedPut, r.Failed()[0].Trial)
}

func TestUnusualCorrectJobsPass(t *testing.T) {
	for name, job := range map[string]harness.Exec{
		"leaves its lock and a child behind, and writes in parallel": {
			Command: `while has /lock me; do sleep 1; done; grant 7; put /lock me 7; sleep 1000 &
				put /a done & a=$!; put /b done; wait $a`,
			Check: "has /a done; has /b done; ! has /lock me",
		},
		"only reads, prints a view and an error that it has handled, and waits for its input": {
			Setup: "put /a saved",
			Command: `cat; echo '{"clusters": 3}'
				until get /a >{dir}/backup; do echo "TypeError: 'NoneType' object is not iterable"; sleep 1; done`,
			Check: `grep "$(encode saved)" {dir}/backup`,
		},
	} {
		t.Run(name, func(t *testing.T) {
			skipUnlessAll(t)

			r := executeJob(t, "", job)
			require.Equal(t, record.Passed, r.Outcome, r)
			require.NotContains(t, r.String(), "tested nothing")
		})
	}
}
