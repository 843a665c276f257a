package check

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/harness/internal/model/delivery"
	"github.com/stormwatch/stormwatch/harness/internal/model/rule"
	"github.com/stormwatch/stormwatch/harness/record"
)

// missing records that exactly the given keys of the manager are missing from etcd from the time when on. Without keys, it records that all
// of the manager's keys exist.
//
//go:noinline
func missing(cluster string, when float64, keys ...string) event {
	return func(r *record.Record) {
		r.Keys = append(r.Keys, record.Keys{At: at(when), Cluster: cluster, Missing: keys})
	}
}

func foreign(cluster string, when float64, keys ...string) event {
	return func(r *record.Record) {
		r.Keys = append(r.Keys, record.Keys{At: at(when), Cluster: cluster, Foreign: keys})
	}
}

func TestOwnKeysMustAppearAfterStart(t *testing.T) {
	checkHistories(t, OwnKeys{}, []verdictCase{
		{
			name:    "is skipped for a manager without keys of its own",
			history: run(), want: record.Skipped, evidence: []string{`^the manager keeps no keys`},
		},
		{
			name:    "passes if no key is ever missing",
			history: run(missing("alpha", 1)), want: record.Passed, evidence: []string{`^no key was missing$`},
		},
		{
			name:    "passes if the key appears while the manager is starting",
			history: run(missing("alpha", 0.1, "/own"), missing("alpha", 1)),
			want:    record.Passed, evidence: []string{`^keys were missing only while the manager had time to start or recover$`},
		},
		{
			name:    "fails without a startup time if the service was already running before the test",
			history: run(missing("alpha", 0.1, "/own"), func(r *record.Record) { r.WasRunning = true }),
			want:    record.Failed, evidence: []string{`to be written again`},
		},
		{
			name:    "fails if the key never appears",
			history: run(missing("alpha", 0.1, "/own")),
			want:    record.Failed,
			evidence: []string{`^alpha: own key /own was missing for 49\.9s, 37\.6s longer than allowed, ` +
				`from 0\.100s to the end at 50\.000s \(it had 6\.2s to appear after the manager got the cluster, .*\); ` +
				`at 12\.400s alpha/m1 led`},
		},
		{
			name:    "passes if the key appears exactly 6.2 s after the startup time",
			history: run(missing("alpha", 0.1, "/own"), missing("alpha", 12.4)),
			want:    record.Passed, evidence: []string{`^worst 6\.2s of 6\.2s`},
		},
		{
			name:    "fails if the key appears 1 ms after its deadline",
			history: run(missing("alpha", 0.1, "/own"), missing("alpha", 12.401)),
			want:    record.Failed, evidence: []string{`; at 12\.400s`},
		},
		{
			name:    "passes if a revocation delays a key that the harness has not seen yet",
			history: run(revoked("alpha", 1, "/own"), missing("alpha", 0.1, "/own"), missing("alpha", 10.2)), want: record.Passed,
		},
		{
			name:     "fails if the key appears too late in a second tenure",
			history:  run(tenures("alpha", 0, 10, 20, never), missing("alpha", 1), missing("alpha", 20.5, "/own"), missing("alpha", 33)),
			want:     record.Failed,
			evidence: []string{`own key /own was missing for 12\.5s, 600ms longer than allowed, from 20\.500s .*; at 32\.400s`},
		},
		{
			name: "passes if a key that was missing at the end of one tenure exists in the next",
			history: run(tenures("alpha", 0, 10, 20, never), hang("alpha", 1, 1), missing("alpha", 1), missing("alpha", 9, "/own"),
				missing("alpha", 20.5)),
			want: record.Passed, evidence: []string{`^worst 1s of `},
		},
		{
			name:    "ignores a key that is missing only between two tenures",
			history: run(tenures("alpha", 0, 10, 20, never), missing("alpha", 1), missing("alpha", 10, "/own"), missing("alpha", 20)),
			want:    record.Passed, evidence: []string{`^no key was missing$`},
		},
		{
			name:     "passes if the key appears within the full bound after an outage at the start",
			history:  run(noReads("alpha", 0, 20), missing("alpha", 0.1, "/own"), missing("alpha", 30.2)),
			want:     record.Passed,
			evidence: []string{`^worst 6\.2s of 6\.2s`}, // The outage ends at 20 s, recovery takes 4 s, and the key gets 6.2 s.
		},
		{
			name:    "fails 100 ms after the bound that follows an outage at the start",
			history: run(noReads("alpha", 0, 20), missing("alpha", 0.1, "/own"), missing("alpha", 30.3)),
			want:    record.Failed, evidence: []string{`; at 30\.200s`},
		},
	})
}

// A hang at 9 s has a failover bound of 8 s, so the manager has until 17 s to recover. It then gets 2.2 s to write a missing key again. If
// a fault revoked the key's lease, it gets 6.2 s, because it may notice only at its next refresh, which comes every 4 s.
func TestOwnKeysMustReturnAfterFault(t *testing.T) {
	hurt, hidden := all(missing("alpha", 1), hang("alpha", 9, 9)), all(revoked("alpha", 9, "/own"), hang("alpha", 9, 20))
	checkHistories(t, OwnKeys{}, []verdictCase{
		{
			name:    "passes if the key returns exactly 2.2 s after the failover window",
			history: run(hurt, missing("alpha", 10, "/own"), missing("alpha", 19.2)),
			want:    record.Passed, evidence: []string{`^worst 2\.2s of 2\.2s allowed \(alpha\)$`},
		},
		{
			name:    "fails if the key returns 1.8 s after its deadline",
			history: run(hurt, missing("alpha", 10, "/own/ttl"), missing("alpha", 21), watch("alpha", "/k", 0, 12, never)),
			want:    record.Failed,
			evidence: []string{
				`^alpha: own key /own/ttl was missing for 11s, 1\.8s longer than allowed, from 10\.000s to 21\.000s ` +
					`\(it had 2\.2s to be written again, starting at 17\.000s, when its time to recover had ended\); ` +
					`at 19\.200s alpha/m1 led, the watch was on alpha/m2$`,
			},
		},
		{
			name:    "fails if the key is still missing when the manager is closed",
			history: run(hurt, missing("alpha", 10, "/own")),
			want:    record.Failed, evidence: []string{`at 19\.200s`, `to the end at 50\.000s`},
		},
		{
			name: "passes if two keys are missing at different times and each returns in time",
			history: run(hurt, missing("alpha", 10, "/a"), missing("alpha", 16, "/a", "/b"), missing("alpha", 19, "/b"),
				missing("alpha", 19.2)),
			want: record.Passed,
		},
		{
			name: "fails if one key stays missing while another goes and returns",
			history: run(hurt, missing("alpha", 10, "/a"), missing("alpha", 12, "/a", "/b"), missing("alpha", 18, "/a"),
				missing("alpha", 21)),
			want: record.Failed, evidence: []string{`own key /a was missing`, `to 21\.000s`},
		},
		{
			name:    "fails if the key stays missing while the fault is still active",
			history: run(missing("alpha", 1), hang("alpha", 9, never), missing("alpha", 10, "/own")),
			want:    record.Failed, evidence: []string{` to be written again, .*\); at 19\.200s`},
		},
		{
			name:     "passes if the key returns in time after a period in which the control client could hold no lease",
			history:  run(missing("alpha", 1), noLease("alpha", 9, 30), missing("alpha", 14, "/own"), missing("alpha", 40.2)),
			want:     record.Passed,
			evidence: []string{`^worst 6\.2s of 6\.2s`}, // Leases work at 30 s, recovery takes 4 s, and the key gets 6.2 s.
		},
		{
			name:     "fails if the key returns 100 ms late after a period in which the control client could hold no lease",
			history:  run(missing("alpha", 1), noLease("alpha", 9, 30), missing("alpha", 14, "/own"), missing("alpha", 40.3)),
			want:     record.Failed,
			evidence: []string{`own key /own was missing for 26\.3s, 100ms longer than allowed, from 14\.000s .*; at 40\.200s`},
		},
		{
			name:     "passes if the key returns in time after an outage",
			history:  run(missing("alpha", 1), noReads("alpha", 9, 30), missing("alpha", 10, "/own"), missing("alpha", 36.2)),
			want:     record.Passed,
			evidence: []string{`^worst 2\.2s of 2\.2s`}, // The outage ends at 30 s, recovery takes 4 s, and the key gets 2.2 s.
		},
		{
			name:    "passes if two revoked keys return with the next refresh",
			history: run(missing("alpha", 1), revoked("alpha", 9, "/a", "/b"), missing("alpha", 10, "/a", "/b"), missing("alpha", 19.2)),
			want:    record.Passed, evidence: []string{`^worst 6\.2s of 6\.2s`},
		},
		{
			name:    "fails for the key whose lease was not revoked if two keys wait for the next refresh",
			history: run(missing("alpha", 1), revoked("alpha", 9, "/a"), missing("alpha", 10, "/a", "/b"), missing("alpha", 19.2)),
			want:    record.Failed, evidence: []string{`own key /b was missing .* 2\.2s to be written again, .*\); at 15\.200s`},
		},
		{
			name:    "fails if a revoked key does not return with the next refresh",
			history: run(missing("alpha", 1), revoked("alpha", 9, "/own"), missing("alpha", 10, "/own"), missing("alpha", 21)),
			want:    record.Failed, evidence: []string{`6\.2s to return with the next refresh`},
		},
		{
			name: "passes if a key that a restore removed returns with the next refresh",
			history: run(missing("alpha", 1), restored(9, 2, nil), revoked("alpha", 9, "/own"),
				missing("alpha", 10, "/own"), missing("alpha", 21.2)),
			want:     record.Passed,
			evidence: []string{`^worst 6\.2s of 6\.2s`}, // Recovery from the restore at 9 s takes 6 s, and the key gets 6.2 s.
		},
		{
			name:     "passes if a revoked key returns in time after a second fault that hid the revocation",
			history:  run(missing("alpha", 1), hidden, missing("alpha", 10, "/own"), missing("alpha", 34.2)),
			want:     record.Passed,
			evidence: []string{`^worst 6\.2s of 6\.2s`}, // The hang ends at 20 s, recovery takes 8 s, and the key gets 6.2 s.
		},
		{
			name:    "fails if a revoked key never returns after a second fault that hid the revocation",
			history: run(missing("alpha", 1), hidden, missing("alpha", 10, "/own")),
			want:    record.Failed, evidence: []string{`own key /own was missing for .*; at 34\.200s`},
		},
		{
			name:    "fails if another client's key disappears for a moment after Close",
			history: run(foreign("beta", 55, "/theirs"), foreign("beta", 55.1)),
			want:    record.Failed,
			evidence: []string{`^beta: key /theirs, which is not the manager's, was gone at 55\.000s, after Close was called at ` +
				`50\.000s; at 55\.000s beta/m1 led`},
		},
	})
}

func TestOwnKeyLostWithoutFaultFails(t *testing.T) {
	slack := func(r *record.Record) { r.Timing.Slack = at(0.1) }
	moment := all(missing("alpha", 20, "/own"), missing("alpha", 21))
	checkHistories(t, OwnKeys{}, []verdictCase{
		{
			name:     "fails if the key is missing for 1 s without a fault",
			history:  run(missing("alpha", 1), moment),
			want:     record.Failed,
			evidence: []string{`^alpha: own key /own disappeared at 20\.000s, when nothing was wrong; at 20\.000s alpha/m1 led`},
		},
		{
			name:    "passes if the harness's first look after a failover window finds the key missing",
			history: run(missing("alpha", 1), hang("alpha", 10.95, 10.95), moment),
			want:    record.Passed,
		},
		{
			name:    "fails if the key disappears more than one look of the harness after a failover window",
			history: run(missing("alpha", 1), hang("alpha", 10.9, 10.9), moment), want: record.Failed,
			evidence: []string{`nothing was wrong`},
		},
		{
			name:    "fails if the key disappears while only another cluster has a fault",
			history: run(missing("alpha", 1), hang("beta", 19, 25), moment),
			want:    record.Failed, evidence: []string{`nothing was wrong`},
		},
		{
			name:    "passes in real time, where a scheduling delay may have let the lease expire",
			history: run(slack, missing("alpha", 1), moment), want: record.Passed,
		},
		{
			name:    "ignores a key that disappears when Close is called",
			history: run(missing("alpha", 1), missing("alpha", 50, "/own")), want: record.Passed,
			evidence: []string{`^no key was missing$`},
		},
	})
}

// The harness reads the keys every 0.9 s, and allows another 0.2 s of lag. If manager 2 deletes a key at the end of its Close, at 20.5 s,
// the harness may therefore find the key missing as late as 21.6 s.
func TestLostKeyEvidenceNamesClosingManager(t *testing.T) {
	closing := func(r *record.Record) {
		r.Closings = append(r.Closings, record.Closing{Manager: 2, From: at(20), To: at(20.5)})
	}
	for found, want := range map[float64]string{
		19.9: `nothing was wrong\n`,
		20.2: `^alpha: own key /own disappeared at 20\.200s, when nothing was wrong except that manager 2 had closed \(from 20\.000s to ` +
			`20\.500s\)\nat 20\.200s alpha/m1 led`,
		21.6:  `manager 2 had closed`,
		21.61: `nothing was wrong\n`,
	} {
		v := judge(OwnKeys{}, run(missing("alpha", 1), closing, missing("alpha", found, "/own"), missing("alpha", found+1)))
		require.Equal(t, record.Failed, v.Outcome)
		require.Regexp(t, want, v.Evidence)
	}
}

func TestMissingKeyHasThreeNames(t *testing.T) {
	lost := all(missing("alpha", 1), hang("alpha", 9, 11), missing("alpha", 10, "/own"))
	for want, history := range map[string]*record.Record{
		rule.OwnKeyNotWritten: run(missing("alpha", 0.1, "/own")),
		rule.OwnKeyNotBack:    run(lost),
		rule.OwnKeyLate:       run(lost, missing("alpha", 40)),
	} {
		require.Equal(t, []string{want}, brokenRules(OwnKeys{}, history))
	}
}

func TestFaultsThatRestartTheLimitLeaveKeyUntested(t *testing.T) {
	brief := func(from float64) event {
		return fault("alpha", "DropProgress", from, from+0.001, record.FailoverBound{})
	}
	taken := func(r *record.Record) { r.Taken = []record.Taken{{Cluster: "alpha", Key: "/own", At: at(2)}} }
	r := run(missing("alpha", 1), taken, missing("alpha", 2, "/own"), brief(10), brief(20), brief(30), brief(40), missing("alpha", 48))

	v := judge(OwnKeys{}, r)
	require.Equal(t, record.Passed, v.Outcome, v.Evidence)
	require.Contains(t, fmt.Sprint(Judge(r)), "whether a key returns in time: own key /own was missing for")
}

// The key is missing for 46 s. Every 2 s a brief fault makes etcd refuse writes and restarts the key's time limit, so the limit never
// expires.
func TestRepeatedOutagesLeaveKeyUntested(t *testing.T) {
	events := []event{missing("alpha", 1), missing("alpha", 2, "/own"), missing("alpha", 48), func(r *record.Record) {
		r.Taken = []record.Taken{{Cluster: "alpha", Key: "/own", At: at(2)}}
	}}
	for from := 4.0; from < 48; from += 2 {
		events = append(events, func(r *record.Record) {
			r.Faults = append(r.Faults, record.Fault{
				Name: "Alarm", From: at(from), To: at(from + 0.01), Scope: record.Scope{Cluster: "alpha", ReadOnly: true},
			})
		})
	}
	r := run(events...)

	v := judge(OwnKeys{}, r)
	require.Equal(t, record.Passed, v.Outcome, v.Evidence)
	require.Contains(t, fmt.Sprint(Judge(r)), "whether a key returns in time: own key /own was missing for 46s")
}

func TestCleanedUpKeyIsUntestedUnlessBackInTime(t *testing.T) {
	cleanup := func(to time.Duration) event {
		return func(r *record.Record) {
			r.Deliveries = map[string]*delivery.Log{"alpha": {Cleanups: []delivery.Cleanup{{Key: "/own", From: at(20), To: to}}}}
		}
	}
	closes := func(r *record.Record) { r.ManagerClose = at(19) }

	for name, c := range map[string]struct {
		history    event
		isUntested bool
	}{
		"is not tested if the manager deletes its lost key and never writes it again": {cleanup(delivery.Never), true},
		"is not tested if the manager deletes its lost key and writes it again late":  {cleanup(at(45)), true},
		"adds no note if the deleted key is back in time":                             {cleanup(at(21)), false},
		"adds no note if the manager deletes the key during Close":                    {all(cleanup(delivery.Never), closes), false},
		"adds no note if the missing key already fails the check": {
			all(cleanup(delivery.Never), missing("alpha", 20, "/own")), false,
		},
	} {
		r := run(missing("alpha", 1), c.history)
		require.Equal(t, c.isUntested, strings.Contains(fmt.Sprint(Judge(r)), "give up a lost key: own key /own was missing"), name)
		if c.isUntested {
			require.Equal(t, record.Passed, judge(OwnKeys{}, r).Outcome, name)
		}
	}
}
