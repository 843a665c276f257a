package attend

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/bound"
	"github.com/stormwatch/stormwatch/harness/internal/client/observe"
	"github.com/stormwatch/stormwatch/harness/internal/client/subprocess"
	"github.com/stormwatch/stormwatch/harness/internal/judge/check"
	"github.com/stormwatch/stormwatch/harness/internal/model/disruption"
	"github.com/stormwatch/stormwatch/harness/record"
)

// runProbedSession runs a session with two programs, of which the second has a probe. The probe fails whenever fails returns true, and etcd
// does not answer whenever unread returns true. It returns the session, and one record for each five-minute window.
func runProbedSession(t *testing.T, length time.Duration, fails, unread func(at time.Duration) bool) (a *Session, all []*record.Record) {
	synctest.Test(t, func(*testing.T) {
		a = New(Options{
			Cluster: "etcd", Programs: []subprocess.Exec{{}, {Probe: "true"}}, Timing: bound.Outside(), Window: 5 * time.Minute,
			Report: func(string) {}, Judge: func(_ time.Time, r *record.Record, _ bool) { all = append(all, r) },
		})
		a.programs, a.unresponsive = []*subprocess.Program{{}, {}}, make([]bool, 2)
		a.members.config.Endpoints = []string{"http://m1", "http://m2"}
		close(a.state.loaded)
		for !a.finished() {
			<-time.After(time.Second / 2)
			now := a.Now()
			read, probe := disruption.ControlRead{Cluster: "etcd", Member: "m1", Sent: now, Answered: now}, record.Probe{From: now, To: now}
			if unread(now) {
				read.Answered = -1
			}
			if fails(now) {
				probe.Error = "exit status 22"
			}
			if now%time.Second == 0 { // once a second, record a read of m1 and an unanswered read of m2
				a.ControlRead(read)
				a.ControlRead(disruption.ControlRead{Cluster: "etcd", Member: "m2", Sent: now - 900*time.Millisecond, Answered: -1})
			}
			a.monitors[1].Probe(probe)
			over, _ := a.tick()
			for _, w := range over {
				w.judge(true)
			}
			if now == length {
				a.close()
			}
		}
	})
	return a, all
}

func between(from, to time.Duration) func(time.Duration) bool {
	return func(at time.Duration) bool { return from*time.Second <= at && at < to*time.Second }
}

func TestProbesMayFailBrieflyAfterUnseenFault(t *testing.T) {
	never := between(0, 0)
	for name, c := range map[string]struct {
		fails, unread func(time.Duration) bool
		want          record.Outcome
	}{
		"passes if probes fail for 10 s":                            {between(30, 40), never, record.Passed},
		"fails if probes fail for 30 s while etcd answers":          {between(30, 60), never, record.Failed},
		"passes if probes fail for 30 s while etcd does not answer": {between(30, 60), between(30, 60), record.Passed},
	} {
		_, all := runProbedSession(t, 2*time.Minute, c.fails, c.unread)
		v := check.JudgeBy(all[0], check.Availability{})[0]
		require.Equal(t, c.want, v.Outcome, "%s: %v", name, v)
	}
}

func TestProbesCountWhileViewIsAway(t *testing.T) {
	for fails, want := range map[time.Duration]record.Outcome{40: record.Passed, 120: record.Failed} {
		_, all := runProbedSession(t, 2*time.Minute, between(30, fails), between(0, 0))
		all[0].Others[0].Tenures[0].To = 35 * time.Second
		v := check.JudgeBy(all[0], check.Availability{})[0]
		require.Equal(t, want, v.Outcome, v)
	}
}

func TestProbeMustSucceedAgainByTheEnd(t *testing.T) {
	for name, c := range map[string]struct {
		fails func(time.Duration) bool
		want  record.Outcome
	}{
		"passes if the probe succeeds again just before the end":               {between(110, 118), record.Passed},
		"is not judged if the probe has been failing for only 10 s at the end": {between(110, 200), record.NotJudged},
		"fails if the probe has been failing for 90 s at the end":              {between(30, 200), record.Failed},
	} {
		_, all := runProbedSession(t, 2*time.Minute, c.fails, between(0, 0))
		require.Equal(t, c.want, harness.Judged(harness.Result{}, all[0]).Outcome, name)
	}
}

func TestOnlyProbeCountsOutliveWindow(t *testing.T) {
	a, all := runProbedSession(t, 20*time.Minute, between(10, 15), between(0, 0))
	require.Len(t, all, 4)
	for _, r := range all {
		require.InDelta(t, r.End.Seconds()*2, len(r.Others[0].Probes), 2)
	}
	require.Empty(t, a.base.Recorder.Until(0).Probes)

	registry := prometheus.NewRegistry()
	registry.MustRegister(a)
	families, err := registry.Gather()
	require.NoError(t, err)
	counters := map[string]float64{}
	for _, f := range families {
		counters[f.GetName()] = f.GetMetric()[0].GetCounter().GetValue()
	}
	require.InDelta(t, 10, counters["stormwatch_probes_failed_total"], 0)
	require.InDelta(t, 2400, counters["stormwatch_probes_total"], 10)
}

func TestClaimMovesOnlyToUnclaimedKey(t *testing.T) {
	first, second := observe.Claim{Key: "/lock", Lease: 1}, observe.Claim{Key: "/lock", Lease: 2}
	for _, c := range []struct {
		holder, want observe.Claim
		alone        bool
	}{{second, second, true}, {second, first, false}, {observe.Claim{}, first, true}} {
		var k keyChoice
		require.Equal(t, first, k.next(first, true))
		require.Equal(t, first, k.next(c.holder, true), "the new holder may not have answered yet")
		for range 5 {
			k.next(c.holder, c.alone)
		}
		require.Equal(t, c.want, k.claim)
	}
}
