package scenarios_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/bench"
	"github.com/stormwatch/stormwatch/harness/fault"
	"github.com/stormwatch/stormwatch/harness/record"
	"github.com/stormwatch/stormwatch/harness/schedule"
	"github.com/stormwatch/stormwatch/harness/virtual"
	"github.com/stormwatch/stormwatch/internal/testutil"
	"github.com/stormwatch/stormwatch/scenarios"
)

// The commands bench and try must agree on whether and when a client recovers. The benchmark stops as soon as it has decided, whereas try
// runs a schedule with the same fault and watches for three minutes. The nightly run tests each benchmark case with every built-in client,
// and other runs draw three of those clients for each case. All runs also test three seeds with a watcher that follows only a few of the
// workload's keys.
func TestBenchAgreesWithTry(t *testing.T) {
	testutil.Long(t)
	testutil.Parallel(t)
	random := rand.New(rand.NewPCG(*firstSeed, 0))

	for _, c := range append(bench.Cases(), halfOpen) {
		clients := scenarios.Managers()
		if !testutil.IsNightly() {
			random.Shuffle(len(clients), func(i, j int) { clients[i], clients[j] = clients[j], clients[i] })
			clients = clients[:3]
		}

		for _, client := range clients {
			requireAgreement(t, c, client, *firstSeed+1)
		}
		for seed := range uint64(3) {
			requireAgreement(t, c, prefixWatcher(rareKeys), *firstSeed+1+seed)
		}
	}
}

// requireAgreement checks, in a subtest, that the benchmark and a schedule with the same fault show the same recovery time. Two runs with
// one seed can differ, because the seed decides neither gRPC's choice of a member nor its pauses between dials. So after a disagreement,
// both runs are repeated until each measurement fits some run of the schedule. The test fails if at least 12 of 60 measurements fit none.
// With fewer attempts, the schedule's runs could miss by chance an outcome that both have in one run of seven.
func requireAgreement(t *testing.T, c bench.Case, client harness.Candidate, seed uint64) {
	const attempts = 60
	t.Run(fmt.Sprintf("%s/%s/%d", c.Name, client.Name, seed), func(t *testing.T) {
		if testutil.Delegated(t) {
			return
		}

		var unexplained []time.Duration
		var seen []observation
		for range attempts {
			took, o := measureAndTry(t, c, client, seed)
			seen = append(seen, o)
			unexplained = slices.DeleteFunc(append(unexplained, took), func(took time.Duration) bool { return fitsAny(took, seen) })
			if len(unexplained) == 0 {
				return
			}
		}
		require.Less(t, len(unexplained), attempts/5, "bench measured %v, but try showed %+v\nagain: %s", unexplained, seen, again(t))
	})
}

// measureAndTry returns the benchmark's recovery time, which is negative for "never", and what a schedule with the same fault shows.
func measureAndTry(t *testing.T, c bench.Case, client harness.Candidate, seed uint64) (time.Duration, observation) {
	var measured, tried *harness.Result
	t.Run("bench", func(t *testing.T) {
		measured = bench.Run(t.Context(), virtual.New(t, seed), c, client, bench.Options{Seed: seed})
	})
	m := bench.Of(measured)
	if len(measured.Record.Kinds) == 0 || len(measured.Record.Commits) == 0 {
		t.Skip("the client has no view to compare")
	}
	// A client that knows only one member is not checked while that member is disabled. So the benchmark must give no figure.
	disablesMember := c.Name != "long-outage" && c != halfOpen
	if client.OneEndpoint && disablesMember {
		require.True(t, m.NotJudged)
		require.Contains(t, m.Failure, "the control client could not use etcd either")
		t.Skip("the client's only member is disabled, so there is no recovery time to compare with the schedule's")
	}
	// A client without a watch may send no request to the disabled member.
	onlyPolls := measured.Record.Timing.Poll > 0 && len(measured.Record.Watches) == 0
	if onlyPolls && strings.Contains(m.Failure, "the client was not using") {
		require.True(t, m.NotJudged)
		t.Skip("the fault missed the client's polls, so there is no recovery time to compare with the schedule's")
	}
	require.Empty(t, m.Failure)

	s := sameFault(t, c, measured.Record)
	t.Run("try", func(t *testing.T) {
		tried = harness.Execute(t.Context(), virtual.New(t, seed), s.Scenario("try"), client, harness.Options{Seed: seed})
	})
	return m.Took, observe(c, tried)
}

// watchTime is how long a schedule watches the client after the event from which the benchmark measures.
const watchTime = 3 * time.Minute

// sameFault returns a schedule that injects the fault of the benchmark's run r at the same time.
func sameFault(t *testing.T, c bench.Case, r *record.Record) schedule.Schedule {
	f := r.Faults[len(r.Faults)-1]
	at := (f.From - r.ManagerReady).Truncate(time.Millisecond)
	length := (f.To - f.From).Truncate(time.Millisecond)
	parsed, err := fault.Parse(c.Fault)
	require.NoError(t, err)
	member, _ := parsed.Member()

	text := fmt.Sprintf("cluster alpha 3; watch %s; %v %s; until %v", member, at, c.Fault, at+watchTime)
	if c.Name == "long-outage" {
		text = fmt.Sprintf("cluster alpha 1; %v for %v %s; until %v", at, length, c.Fault, at+length+watchTime)
	}
	s, err := schedule.Parse(text)
	require.NoError(t, err)
	return s
}

// observation describes a recovery, as derived from the staleness in the record of a schedule's run. It deliberately does not use the
// harness's definition of a recovery, which is under test.
type observation struct {
	// stuck means that the client got no update during watchTime, or that at the end its view still lacked an update from the first 2 s.
	stuck bool
	// took is the time until the view had shown a new update and stayed fresh. It counts from the same event as the benchmark does.
	took time.Duration
	// relapsed means that the view was stale again after it had caught up.
	relapsed bool
	// wentBack is when the view first went back to older data, counted like took, or zero if it never did. The view may then lack an entry
	// for an instant. That counts as a stall, but does not show in the staleness.
	wentBack time.Duration
}

func observe(c bench.Case, result *harness.Result) (o observation) {
	r := result.Record
	f := r.Faults[len(r.Faults)-1]
	from := f.From
	if c.Name == "long-outage" {
		from = f.To
	}
	end := from + watchTime

	for _, v := range result.Failed() {
		if v.Check == "no way back" && o.wentBack == 0 {
			o.wentBack = v.At - from
		}
	}

	firstUpdate := end
	for _, commit := range r.Commits {
		at, delivered := r.DeliveredAt(commit)
		// The record does not show when a deletion was delivered. If the client has a view, the staleness below shows it.
		if commit.Key == "" && !r.Viewless {
			at, delivered = commit.At, true
		}
		if commit.Begun > from && delivered {
			firstUpdate = min(firstUpdate, at)
		}
	}
	o.stuck = firstUpdate == end

	var last record.Point
	var hadCaughtUp bool
	for _, p := range r.Staleness(r.Tenures[0]) {
		if p.At <= from || p.At >= end {
			continue
		}
		isStale := p.Staleness > r.SteadyStateLimit("alpha", p.At)
		if isStale || last.Newest <= from {
			o.took = p.At - from
		}
		o.relapsed = o.relapsed || isStale && hadCaughtUp
		hadCaughtUp = hadCaughtUp || !isStale && last.Staleness > r.SteadyStateLimit("alpha", last.At)
		last = p
	}

	o.took = max(o.took, firstUpdate-from)
	o.stuck = o.stuck || last.Staleness > watchTime-2*time.Second
	return o
}

// fitsAny reports whether the recovery time that the benchmark measured fits one of the observations. The two times may differ by 2 s, or
// by as much as the observations differ from each other.
func fitsAny(took time.Duration, seen []observation) bool {
	tolerance := 2 * time.Second
	for _, o := range seen {
		if !o.stuck && !seen[0].stuck {
			tolerance = max(tolerance, (o.took - seen[0].took).Abs())
		}
	}

	return slices.ContainsFunc(seen, func(o observation) bool {
		switch {
		case o.stuck:
			return took < 0
		case took < 0:
			return o.took > watchTime/2
		case o.wentBack > o.took && (took-o.wentBack).Abs() <= tolerance:
			return true
		case o.relapsed: // The benchmark may end before the view becomes stale again, and then measures a shorter time.
			return took <= o.took+tolerance
		}
		return (took - o.took).Abs() <= tolerance
	})
}
