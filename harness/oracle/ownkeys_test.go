package oracle

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/harness/internal/model/delivery"
	"github.com/stormwatch/stormwatch/harness/internal/model/rule"
	"github.com/stormwatch/stormwatch/harness/internal/model/told"
	"github.com/stormwatch/stormwatch/harness/record"
)

// missing sets which own keys are missing from a given instant.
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
		{name: "no keys", history: run(), want: record.NotAsked, evidence: []string{`^the manager keeps no keys`}},
		{name: "all exist", history: run(missing("alpha", 1)), want: record.Passed, evidence: []string{`^no key was missing$`}},
		{
			name:    "one that appears while the manager is starting",
			history: run(missing("alpha", 0.1, "/own"), missing("alpha", 1)),
			want:    record.Passed, evidence: []string{`^keys were missing only while the manager had time to start or recover$`},
		},
		{
			name:     "a service that was running gets no time to start",
			history:  run(missing("alpha", 0.1, "/own"), func(r *record.Record) { r.WasRunning = true }),
			evidence: []string{`to be written again`},
		},
		{
			name:    "one that never appears",
			history: run(missing("alpha", 0.1, "/own")),
			evidence: []string{`^alpha: own key /own was missing for 49\.9s, 37\.6s longer than allowed, ` +
				`from 0\.100s to the end at 50\.000s \(it had 6\.2s to appear after the manager got the cluster, .*\); ` +
				`at 12\.400s alpha/m1 led`},
		},
		{
			name:    "one that appears at the start bound, after a start in which nothing was shown",
			history: run(missing("alpha", 0.1, "/own"), missing("alpha", 12.4)),
			want:    record.Passed, evidence: []string{`^worst 6\.2s of 6\.2s`},
		},
		{
			name:     "one that appears after it",
			history:  run(missing("alpha", 0.1, "/own"), missing("alpha", 12.401)),
			evidence: []string{`; at 12\.400s`},
		},
		{
			name:    "one whose lease is lost before it is seen for the first time",
			history: run(revoked("alpha", 1, "/own"), missing("alpha", 0.1, "/own"), missing("alpha", 10.2)), want: record.Passed,
		},
		{
			name:     "the same in a later tenure",
			history:  run(tenures("alpha", 0, 10, 20, never), missing("alpha", 1), missing("alpha", 20.5, "/own"), missing("alpha", 33)),
			evidence: []string{`own key /own was missing for 12\.5s, 600ms longer than allowed, from 20\.500s .*; at 32\.400s`},
		},
		{
			name: "what was missing in one tenure says nothing of the next, which has a first look of its own",
			history: run(tenures("alpha", 0, 10, 20, never), hang("alpha", 1, 1), missing("alpha", 1), missing("alpha", 9, "/own"),
				missing("alpha", 20.5)),
			want: record.Passed, evidence: []string{`^worst 1s of `},
		},
		{
			name:    "keys that are missing between two tenures are no manager's",
			history: run(tenures("alpha", 0, 10, 20, never), missing("alpha", 1), missing("alpha", 10, "/own"), missing("alpha", 20)),
			want:    record.Passed, evidence: []string{`^no key was missing$`},
		},
		{
			name:    "a quorum that is lost at the start gives the whole bound again",
			history: run(noReads("alpha", 0, 20), missing("alpha", 0.1, "/own"), missing("alpha", 30.2)),
			want:    record.Passed, evidence: []string{`^worst 6\.2s of 6\.2s`}, // 20 s + T + 6.2 s
		},
		{
			name:     "and no more",
			history:  run(noReads("alpha", 0, 20), missing("alpha", 0.1, "/own"), missing("alpha", 30.3)),
			evidence: []string{`; at 30\.200s`},
		},
	})
}

// Recovery from the hang lasts until 17 s. Then one attempt to write the key takes 2.2 s at most, until it is seen. The manager refreshes
// its keys every 4 s.
func TestOwnKeysMustReturnAfterFault(t *testing.T) {
	hurt, hidden := all(missing("alpha", 1), hang("alpha", 9, 9)), all(revoked("alpha", 9, "/own"), hang("alpha", 9, 20))
	checkHistories(t, OwnKeys{}, []verdictCase{
		{
			name:    "in time",
			history: run(hurt, missing("alpha", 10, "/own"), missing("alpha", 19.2)),
			want:    record.Passed, evidence: []string{`^worst 2\.2s of 2\.2s allowed \(alpha\)$`},
		},
		{
			name:    "too late",
			history: run(hurt, missing("alpha", 10, "/own/ttl"), missing("alpha", 21), watch("alpha", "/k", 0, 12, never)),
			evidence: []string{
				`^alpha: own key /own/ttl was missing for 11s, 1\.8s longer than allowed, from 10\.000s to 21\.000s ` +
					`\(it had 2\.2s to be written again, starting at 17\.000s, when its time to recover had ended\); ` +
					`at 19\.200s alpha/m1 led, the watch was on alpha/m2$`,
			},
		},
		{
			name:     "not before the close",
			history:  run(hurt, missing("alpha", 10, "/own")),
			evidence: []string{`at 19\.200s`, `to the end at 50\.000s`},
		},
		{
			name: "each key by itself",
			history: run(hurt, missing("alpha", 10, "/a"), missing("alpha", 16, "/a", "/b"), missing("alpha", 19, "/b"),
				missing("alpha", 19.2)),
			want: record.Passed,
		},
		{
			name: "the same key throughout, whatever others do",
			history: run(hurt, missing("alpha", 10, "/a"), missing("alpha", 12, "/a", "/b"), missing("alpha", 18, "/a"),
				missing("alpha", 21)),
			evidence: []string{`own key /a was missing`, `to 21\.000s`},
		},
		{
			name:     "also under a fault that continues",
			history:  run(missing("alpha", 1), hang("alpha", 9, never), missing("alpha", 10, "/own")),
			evidence: []string{` to be written again, .*\); at 19\.200s`},
		},
		{
			name:    "the control client could not hold a lease",
			history: run(missing("alpha", 1), noLease("alpha", 9, 30), missing("alpha", 14, "/own"), missing("alpha", 40.2)),
			want:    record.Passed, evidence: []string{`^worst 6\.2s of 6\.2s`}, // 30 s + T + 6.2 s
		},
		{
			name:     "and one can again",
			history:  run(missing("alpha", 1), noLease("alpha", 9, 30), missing("alpha", 14, "/own"), missing("alpha", 40.3)),
			evidence: []string{`own key /own was missing for 26\.3s, 100ms longer than allowed, from 14\.000s .*; at 40\.200s`},
		},
		{
			name:    "out of reach does not count",
			history: run(missing("alpha", 1), noReads("alpha", 9, 30), missing("alpha", 10, "/own"), missing("alpha", 36.2)),
			want:    record.Passed, evidence: []string{`^worst 2\.2s of 2\.2s`}, // 30 s + T + 2.2 s
		},
		{
			name:    "one fault took two keys, which the next refresh finds",
			history: run(missing("alpha", 1), revoked("alpha", 9, "/a", "/b"), missing("alpha", 10, "/a", "/b"), missing("alpha", 19.2)),
			want:    record.Passed, evidence: []string{`^worst 6\.2s of 6\.2s`},
		},
		{
			name:     "it took only one of them",
			history:  run(missing("alpha", 1), revoked("alpha", 9, "/a"), missing("alpha", 10, "/a", "/b"), missing("alpha", 19.2)),
			evidence: []string{`own key /b was missing .* 2\.2s to be written again, .*\); at 15\.200s`},
		},
		{
			name:     "its lease was revoked, which the next refresh does not find",
			history:  run(missing("alpha", 1), revoked("alpha", 9, "/own"), missing("alpha", 10, "/own"), missing("alpha", 21)),
			evidence: []string{`6\.2s to return with the next refresh`},
		},
		{
			name: "a restore undid it, which the next refresh finds",
			history: run(missing("alpha", 1), restored(9, 2, nil), revoked("alpha", 9, "/own"),
				missing("alpha", 10, "/own"), missing("alpha", 21.2)),
			want: record.Passed, evidence: []string{`^worst 6\.2s of 6\.2s`}, // 9 s + T + an attach + 6.2 s
		},
		{
			name:    "and while another fault kept the manager from noticing that, only what comes after counts",
			history: run(missing("alpha", 1), hidden, missing("alpha", 10, "/own"), missing("alpha", 34.2)),
			want:    record.Passed, evidence: []string{`^worst 6\.2s of 6\.2s`}, // 20 s + 8 s + 6.2 s
		},
		{
			name:     "which does not last forever",
			history:  run(missing("alpha", 1), hidden, missing("alpha", 10, "/own")),
			evidence: []string{`own key /own was missing for .*; at 34\.200s`},
		},
		{
			name:    "a foreign key gone for an instant",
			history: run(foreign("beta", 55, "/theirs"), foreign("beta", 55.1)),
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
			name:     "for a moment",
			history:  run(missing("alpha", 1), moment),
			evidence: []string{`^alpha: own key /own disappeared at 20\.000s, when nothing was wrong; at 20\.000s alpha/m1 led`},
		},
		{
			name: "seen at the next look after a fault", history: run(missing("alpha", 1), hang("alpha", 10.95, 10.95), moment),
			want: record.Passed,
		},
		{name: "and later", history: run(missing("alpha", 1), hang("alpha", 10.9, 10.9), moment), evidence: []string{`nothing was wrong`}},
		{
			name: "after a fault of another cluster", history: run(missing("alpha", 1), hang("beta", 19, 25), moment),
			evidence: []string{`nothing was wrong`},
		},
		{name: "where the machine may stall", history: run(slack, missing("alpha", 1), moment), want: record.Passed},
		{
			name: "after the close", history: run(missing("alpha", 1), missing("alpha", 50, "/own")), want: record.Passed,
			evidence: []string{`^no key was missing$`},
		},
	})
}

// The harness looks once per election timeout, 0.9 s here, so it may notice a key deleted at the end of a Close that much plus calm later.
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
	brief := func(from float64) event { return fault("alpha", "DropProgress", from, from+0.001, record.Allowance{}) }
	taken := func(r *record.Record) { r.Taken = []record.Taken{{Cluster: "alpha", Key: "/own", At: at(2)}} }
	r := run(missing("alpha", 1), taken, missing("alpha", 2, "/own"), brief(10), brief(20), brief(30), brief(40), missing("alpha", 48))

	v := judge(OwnKeys{}, r)
	require.Equal(t, record.Passed, v.Outcome, v.Evidence)
	require.Contains(t, fmt.Sprint(Judge(r)), "whether a key returns in time: own key /own was missing for")
}

// The key is missing for 2 s at a time between brief outages, which is within each single limit.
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
			r.Told = map[string]*told.Log{"alpha": {Cleanups: []delivery.Cleanup{{Key: "/own", From: at(20), To: to}}}}
		}
	}
	closes := func(r *record.Record) { r.ManagerClose = at(19) }

	for name, c := range map[string]struct {
		history    event
		isUntested bool
	}{
		"never back":        {cleanup(delivery.Never), true},
		"back late":         {cleanup(at(45)), true},
		"back in time":      {cleanup(at(21)), false},
		"during Close":      {all(cleanup(delivery.Never), closes), false},
		"it fails the same": {all(cleanup(delivery.Never), missing("alpha", 20, "/own")), false},
	} {
		r := run(missing("alpha", 1), c.history)
		require.Equal(t, c.isUntested, strings.Contains(fmt.Sprint(Judge(r)), "give up a lost key: own key /own was missing"), name)
		if c.isUntested {
			require.Equal(t, record.Passed, judge(OwnKeys{}, r).Outcome, name)
		}
	}
}
