//go:build unix

package programtest

import (
	"fmt"
	"strings"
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

// executeJob runs a job whose commands can call etcdFunctions. text is the schedule of one trial. If text is empty, all trials of the job
// run.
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

	e = withEtcdFunctions(t, e)
	e.Job = true
	return harness.Repeat(t, func() *harness.Result {
		return harness.Execute(t.Context(), embedded.Engine{}, s, e.Candidate(), harness.Options{})
	})
}

const (
	refusedPut = "trial startup; RefuseRequest(alpha, 1, Put:/a)"
	lostPut    = "trial startup; LoseResponse(alpha, 1, Put:/a)"
	killAtPut  = "trial startup; KillJob(alpha, 1, Put:/a)"
	outage     = "trial startup; RefuseFrom(alpha, 1, Put:/a)"
)

var shortLimit = harness.Limits{Any: 10 * time.Second}

func TestJobIsJudgedByItsExitAndCheck(t *testing.T) {
	testutil.Long(t)
	for name, c := range map[string]struct {
		quick       bool
		trial       string
		job         harness.Exec
		fails, text string
	}{
		"fails a job that exits with 0 although its write was refused": {
			quick: true,
			trial: "trial startup; RefuseRequest(alpha, 1, Put@2:/a)",
			job:   harness.Exec{Command: "put /a busy; put /a done 2>&- || echo Success", Check: "grant 0 60; has /a done"},
			fails: "end state", text: "Put of /a (number 2), the job exited with status 0, but your check failed",
		},
		"passes a job that leaves its lock behind and succeeds once the lease is gone": {
			quick: true,
			trial: refusedPut,
			job: harness.Exec{
				Command: "grant 7 60; put /lock me 7; put /a done",
				Check:   "has /a done; ! has /lock me",
			},
			text: "revoked, to spare the wait for their expiry, in 1 trial",
		},
		"passes a job whose reruns fail when its work is already done": {
			trial: lostPut,
			job:   harness.Exec{Command: "mkdir {dir}/started; put /a done", Check: "has /a done"},
			text:  "failed in its reruns too, although your check passed, in 1 trial",
		},
		"fails a job whose reruns all fail while its work is unfinished": {
			trial: refusedPut,
			job:   harness.Exec{Command: "mkdir {dir}/started; put /a done", Check: "has /a done", Within: shortLimit},
			fails: "recovery", text: "reruns failed for 10s, and so did your check",
		},
		"fails a job whose rerun repeats a write that had succeeded": {
			quick: true,
			trial: lostPut,
			job:   harness.Exec{Command: "if has /a once; then put /a twice; else put /a once; fi", Check: "has /a once"},
			fails: "second run", text: "step 2\n         run 2  ends      exit status 0\n         check  fails",
		},
		"fails a job that aborts with SIGABRT after a refused write": {
			trial: refusedPut,
			job:   harness.Exec{Command: "ulimit -c 0; put /a done || kill -ABRT $$"},
			fails: "no crash", text: "the job crashed",
		},
		"fails a job that ignores a refused request to add a role": {
			trial: "trial startup; RefuseRequest(alpha, 1, RoleAdd)",
			job:   harness.Exec{Command: `call auth/role/add '{"name": "r"}' || true`, Check: `call auth/role/get '{"role": "r"}'`},
			fails: "end state", text: "RoleAdd  FAULT: refused",
		},
		"fails a job that leaves a lock with a TTL of a day": {
			trial: refusedPut,
			job:   harness.Exec{Command: "grant 7 86400; put /lock me 7; put /a done", Check: "has /a done", Within: shortLimit},
			fails: "recovery", text: "the lease of /lock is left  TTL 24h0m0s",
		},
		"passes a job that leaves a lock with a TTL of a day when the user limit is a day": {
			quick: true,
			trial: refusedPut,
			job: harness.Exec{
				Command: "grant 7 86400; put /lock me 7; put /a done", Check: "has /a done", Within: harness.Limits{Any: 24 * time.Hour},
			},
			text: "leases were revoked",
		},
		"passes with a note when a leftover lock of 60 s outlasts the user limit": {
			trial: refusedPut,
			job:   harness.Exec{Command: "grant 7 60; put /lock me 7; put /a done", Check: "has /a done", Within: shortLimit},
			text:  "the job's lock outlasts the limit",
		},
		"passes a job that needs a long-lived leased key to avoid repeating its work": {
			quick: true,
			trial: killAtPut,
			job: harness.Exec{
				Command: `echo >>{dir}/runs; [ $(wc -l <{dir}/runs) -ne 2 ]
					has /a done || { grant 8 300; echo >>{dir}/pages; put /a done 8; }`,
				Check: "test $(wc -l <{dir}/pages) = 1", Within: shortLimit,
			},
			text: "needed more than two runs",
		},
		"passes a job whose slow rerun needs a key that its first run leased": {
			trial: killAtPut,
			job: harness.Exec{
				Command: "if mkdir {dir}/staged; then grant 7 120; put /a staged 7; else sleep 6; fi; has /a staged; put /b done",
				Check:   "has /b done",
			},
			text: "needed a second run",
		},
		"fails a job that marks its work as done on disk and is killed before it writes": {
			trial: "trial startup; KillJobBefore(alpha, 1, Put:/a)",
			job:   harness.Exec{Command: "mkdir {dir}/done || exit 0; put /a done", Check: "has /a done", Within: shortLimit},
			fails: "second run", text: "never arrives",
		},
		"fails a job that gives up on a read and masks the setup value in its output": {
			quick: true,
			trial: "trial startup; RefuseFrom(alpha, 1, Range)",
			job: harness.Exec{
				Setup:   "put /a kzx-wpt-1234",
				Command: "get /a >{dir}/a || get /a >{dir}/a || echo lost kzx-wpt-1234",
				Check:   "grep kvs {dir}/a",
			},
			fails: "end state", text: "lost ***",
		},
		"fails a job that is killed after its done marker and before its work": {
			trial: killAtPut,
			job:   harness.Exec{Command: "has /a done && exit; put /a done; put /b done", Check: "has /b done", Within: shortLimit},
			fails: "second run", text: "FAULT: killed",
		},
		"passes a killed job whose lock expires before the key that prevents a double charge": {
			quick: true,
			trial: killAtPut,
			job: harness.Exec{
				Command: `has /lock me && exit; grant 7 60; put /lock me 7
					has /a done || { grant 8 240; echo >>{dir}/charges; put /a done 8; }; put /b done`,
				Check: "has /b done; test $(wc -l <{dir}/charges) = 1",
			},
			text: "needed more than two runs",
		},
		"passes a killed job whose rerun waits for the leftover lock": {
			trial: killAtPut,
			job: harness.Exec{
				Command: "while has /a me; do sleep 1; done; grant 7 300; put /a me 7; put /b done",
				Check:   "has /b done",
			},
			text: "leases were revoked",
		},
		"passes a killed job whose reruns do nothing until its lock file is 5 s old": {
			trial: killAtPut,
			job: harness.Exec{
				Command: `now=$(date +%s); [ $((now - $(cat {dir}/lock || echo 0))) -ge 5 ] || exit 0; echo $now >{dir}/lock
					put /a done; put /b done`,
				Check: "has /b done",
			},
			text: "the job needed",
		},
		"passes with a note when one rerun exits with 0 and a later one finishes the work": {
			quick: true,
			trial: refusedPut,
			job: harness.Exec{
				Command: "put /attempt made; echo >>{dir}/runs; [ $(wc -l <{dir}/runs) -eq 2 ] || put /a done",
				Check:   "has /a done",
			},
			text: "a rerun exited with status 0 while your check failed",
		},
		"passes a job that prints a handled TypeError in every run": {
			quick: true,
			trial: refusedPut,
			job:   harness.Exec{Command: `echo "TypeError: 'NoneType' object is not iterable"; put /a done`},
			text:  "needed a second run",
		},
		"masks a secret in a key when it reports a failed job": {
			quick: true,
			trial: "trial startup; RefuseFrom(alpha, 1, Put)",
			job:   harness.Exec{Command: "TOKEN=sesame; put /a/$TOKEN done || true", Check: "has /a/sesame done"},
			fails: "end state", text: "at one Put of /a/*, the job",
		},
		"fails a job that gives up during an outage and exits with 0": {
			trial: outage,
			job:   harness.Exec{Command: "put /a done || put /a done || true", Check: "has /a done"},
			fails: "end state", text: "2  run 1  Put /a  FAULT: refused",
		},
		"passes a job that retries through an outage longer than the user limit": {
			trial: outage,
			job:   harness.Exec{Command: "until put /a done; do sleep 1; done", Check: "has /a done", Within: shortLimit},
			text:  "1 trial passed",
		},
		"passes a job that cannot release its leased lock during an outage": {
			trial: outage,
			job: harness.Exec{
				Command: `has /lock me && exit 75; grant 7 120; put /lock me 7; trap "put /lock free" EXIT; put /a done`,
				Check:   "has /a done; has /lock free",
			},
			text: "leases were revoked",
		},
		"fails a job that panics after a refused write": {
			trial: refusedPut,
			job:   harness.Exec{Command: "put /a done || { echo panic: runtime error: index out of range; exit 2; }"},
			fails: "no crash", text: "crashes  exit status 2",
		},
		"fails a job that hangs after a refused write": {
			trial: refusedPut,
			job:   harness.Exec{Command: "put /a done || sleep 1000", Within: shortLimit},
			fails: "no crash", text: "hang: after etcd refused one Put of /a, the job hung for",
		},
		"passes a job that exceeds the user limit only while its read is blocked": {
			trial: "trial startup; StallRead(alpha, 1, Range)",
			job:   harness.Exec{Command: "get /a || get /a", Within: harness.Limits{Any: 5 * time.Second}},
			text:  "looked only for hangs and crashes",
		},
	} {
		t.Run(name, func(t *testing.T) {
			if !c.quick {
				testutil.Nightly(t)
			}

			r := executeJob(t, c.trial, c.job)
			require.Contains(t, r.String(), c.text)
			if c.fails == "" {
				require.Equal(t, record.Passed, r.Outcome, r)
			} else {
				require.Equal(t, []string{c.fails}, r.FailedChecks(), r)
				require.Empty(t, r.Failed()[0].Diagnosis)
			}
		})
	}
}

func TestCheckThatPassesWithoutJobIsNoted(t *testing.T) {
	testutil.Long(t)
	const note = "your check also passes without the job"
	for check, isNoted := range map[string]bool{
		"has /a before":                         true,
		"has /b done":                           false,
		"test -f {dir}/done || no-such-command": false,
		"test -d {dir}/ -a {dir}/ != /":         true,
	} {
		t.Run(check, func(t *testing.T) {
			job := harness.Exec{Command: "put /b done; touch {dir}/done", Check: check}
			if strings.Contains(check, "before") {
				job.Setup = "put /a before"
			}
			r := executeJob(t, "trial startup; RefuseRequest(alpha, 1, Put:/b)", job)
			require.Equal(t, record.Passed, r.Outcome, r)
			require.Equal(t, isNoted, strings.Contains(r.String(), note), r)
		})
	}
}

func TestStoryNamesOneOfTwoClusters(t *testing.T) {
	testutil.Long(t)
	const trial = "cluster alpha 1; cluster beta 1; " + refusedPut
	r := executeJob(t, trial, harness.Exec{Command: "true {beta}; put /a done || true", Check: "has /a done"})
	require.Regexp(t, `(?s)after etcd refused one Put of /a in alpha, .*Put /a in alpha +FAULT: refused`, r.String())
}

func TestBusyJobMissesLimitAndDoesNotHang(t *testing.T) {
	testutil.Long(t)
	job := harness.Exec{Command: "put /a done || while get /a; do sleep 0.2; done", Within: harness.Limits{Any: time.Second}}
	r := executeJob(t, refusedPut, job)
	require.Contains(t, r.String(), "missed-limit: after etcd refused one Put of /a, the job missed your limit of 1s")
	require.NotRegexp(t, `\b(hangs?|hung)\b`, r.String())
}

func TestTrialsStopEarlyOnceSecondRunFails(t *testing.T) {
	testutil.Nightly(t)
	job := harness.Exec{
		Command: "mkdir {dir}/started || exit 0; put /a done; put /b done; put /c done", Check: "has /c done", Within: shortLimit,
	}
	r := executeJob(t, "", job)
	require.Equal(t, []string{"second run"}, r.FailedChecks(), r)
	require.Contains(t, r.Failed()[0].Evidence, "the job was run again", "the problem must be one that has waited")
	require.Regexp(t, `\d+ of the failed trials stopped early`, fmt.Sprint(r.Skipped()))
}

func TestJobUsageErrors(t *testing.T) {
	testutil.Nightly(t)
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
			r := executeJob(t, c.trial, c.job)
			require.True(t, r.Usage, r)
			require.Contains(t, r.Cause, cause)
		})
	}
}

func TestJobSkipsScenariosForServices(t *testing.T) {
	r := executeJob(t, "HangDisk(alpha/leader) for 30s", harness.Exec{Command: "put /a done"})
	require.Equal(t, record.Skipped, r.Outcome)
	require.Contains(t, r.Cause, "a job gets only trials")
}

func TestFaultThatMissesAJobIsNotJudged(t *testing.T) {
	testutil.Nightly(t)

	r := executeJob(t, refusedPut, harness.Exec{Command: "put /b done", Setup: "put /a setup", Check: "put /a check"})
	require.Equal(t, record.NotJudged, r.Outcome, r)
	require.Equal(t, "the job made no Put of /a; its requests without a fault: Put:/b", r.Cause)
}

func TestJobForOneURLIsConfirmedWithOneMember(t *testing.T) {
	testutil.Nightly(t)

	r := executeJob(t, "", harness.Exec{Command: "curl -sSf {alpha}/version; put /a done || true", Check: "has /a done"})
	require.Equal(t, []string{"end state"}, r.FailedChecks(), r)
	require.Equal(t, refusedPut, r.Failed()[0].Trial)
}

func TestKeyThatChangesLaterIsHitByPosition(t *testing.T) {
	testutil.Nightly(t)

	const script = `key=/later; if mkdir "$RUNS/1" || mkdir "$RUNS/2"; then key=/healthy; fi
		echo $key >{dir}/key; put $key done || true`
	env := map[string]string{"RUNS": t.TempDir()}
	r := executeJob(t, "", harness.Exec{Command: "get /a; " + script, Check: "has $(cat {dir}/key) done", Env: env})
	require.Equal(t, []string{"end state"}, r.FailedChecks(), r)
	require.Equal(t, "cluster alpha 3; trial startup; RefuseRequest(alpha, 1, Put)", r.Failed()[0].Trial)
}

func TestUnusualCorrectJobsPass(t *testing.T) {
	testutil.Nightly(t)
	for name, job := range map[string]harness.Exec{
		"passes a job that writes in parallel and leaves a lock and a child process behind": {
			Command: `while has /lock me; do sleep 1; done; grant 7 60; put /lock me 7; sleep 1000 &
				put /a done & a=$!; put /b done; wait $a`,
			Check: "has /a done; has /b done; ! has /lock me",
		},
		"passes a read-only job that reads stdin and prints JSON and handled errors": {
			Setup: "put /a saved",
			Command: `cat; echo '{"clusters": 3}'
				until get /a >{dir}/backup; do echo "TypeError: 'NoneType' object is not iterable"; sleep 1; done`,
			Check: `grep "$(encode saved)" {dir}/backup`,
		},
	} {
		t.Run(name, func(t *testing.T) {
			r := executeJob(t, "", job)
			require.Equal(t, record.Passed, r.Outcome, r)
			require.NotContains(t, r.String(), "tested nothing")
		})
	}
}
