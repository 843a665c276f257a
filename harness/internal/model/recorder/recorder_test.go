package recorder

import (
	"fmt"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/harness/bound"
	"github.com/stormwatch/stormwatch/harness/record"
)

// sleep lets virtual time pass. It must be called inside synctest.Test, where it takes no real time.
func sleep(d time.Duration) { <-time.After(d) }

func newTestRecorder() *Recorder {
	r := New(bound.Production())
	r.Cluster("alpha", []string{"m1", "m2", "m3"})
	r.Kinds([]record.Kind{{Name: first.Kind}})
	return r
}

const s = time.Second

var (
	first  = record.Subject{Kind: "checkpoint", Name: "first"}
	second = record.Subject{Kind: "checkpoint", Name: "second"}
)

func TestRecorderTimestampsEvents(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		rec := newTestRecorder()
		var watch *OpenWatch
		var healed, over func()
		events := []func(){
			rec.ManagerStarted,
			func() { rec.Given("alpha") },
			func() { rec.Commit(record.Commit{Cluster: "alpha", Subject: first, Value: "1"}) },
			func() {
				rec.View(record.View{Cluster: "alpha", Changes: []record.Change{{Subject: first, Value: "1"}}})
			},
			func() { rec.Error(record.ViewError{Cluster: "alpha"}) },
			func() { rec.Answer(record.Answer{Cluster: "alpha", Problem: "View panicked"}) },
			func() { rec.Leader("alpha", "m1", 2) },
			func() { rec.Belief(record.Belief{Cluster: "alpha", Member: "m1"}) },
			func() { rec.Keys(record.Keys{Cluster: "alpha"}) },
			func() { rec.Note("so far") },
			func() { rec.AddRequirement(record.RequirementResult{}) },
			func() { healed = rec.Fault(record.Fault{Text: "Kill(alpha/m1)"}) },
			func() { healed() },
			func() { over = rec.LoadPause("alpha") },
			func() { over() },
			func() { watch = rec.Watch("alpha", "m1", "/k", true) },
			func() { watch.Sent() },
			func() { watch.Close() },
			func() { rec.Taken("alpha") },
			rec.ManagerClosing,
			rec.ManagerClosed,
			func() { rec.AddLeftover(record.Leftover{After: "Close", What: "a goroutine"}) },
		}
		for _, event := range events {
			sleep(s)
			event()
		}
		sleep(s)
		r := rec.Finish()
		got := []time.Duration{
			r.ManagerStart, r.Tenures[0].From, r.Commits[0].At, r.Views[0].At, r.Errors[0].At, r.Answers[0].At, r.Leaders[0].At,
			r.Beliefs[0].At,
			r.Keys[0].At, r.Notes[0].At, r.Requirements[0].At, r.Faults[0].From, r.Faults[0].To, r.LoadPauses[0].From, r.LoadPauses[0].To,
			r.Watches[0].Opened,
			r.Watches[0].Last, r.Watches[0].Closed, r.Tenures[0].To, r.ManagerClose, r.ManagerClosed, r.Left[0].At, r.End,
		}
		for i, at := range got {
			require.Equal(t, time.Duration(i+1)*s, at, "event %d", i)
		}
		require.True(t, r.Watches[0].Ahead)
	})
}

func TestRecorderDropsCommitsOfUnknownKinds(t *testing.T) {
	rec := newTestRecorder()
	rec.Commit(record.Commit{Cluster: "alpha", Subject: record.Subject{Kind: "weather", Name: "here"}, Value: "fine"})
	require.Empty(t, rec.Finish().Commits)
}

func TestFaultEndsAtFirstHeal(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		rec := newTestRecorder()
		healFirst, healSecond := rec.Fault(record.Fault{}), rec.Fault(record.Fault{})
		sleep(s)
		healFirst()
		sleep(s)
		healFirst() // Healing a fault a second time does not move its end.
		r := rec.Finish()
		healSecond() // The record is already finished, so this heal is not recorded.
		require.Equal(t, []time.Duration{s, -1}, []time.Duration{r.Faults[0].To, r.Faults[1].To})
	})
}

func TestQuorumLossFollowsMembership(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		rec := newTestRecorder()
		lost := func() (lost bool) {
			rec.Look(func(r *record.Record) { lost = r.Lost("alpha", record.LostQuorum) })
			return lost
		}
		heal := rec.Fault(record.Fault{Scope: record.ScopeOf("alpha", record.Crippled, "m1")})
		require.False(t, lost())
		rec.Departed("alpha", "m2")
		require.True(t, lost(), "one of two members works")
		rec.Joined("alpha", "m4")
		require.False(t, lost(), "two of three members work")
		rec.Departed("alpha", "m4")
		heal()
		require.False(t, lost())
		r := rec.Finish()
		require.Equal(t, []string{"m1", "m2", "m3", "m4"}, r.Clusters[0].Members)
		require.Equal(t, []string{"m2", "m4"}, r.Clusters[0].Gone)
	})
}

func TestRecorderKeepsOnlyLongSilences(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		rec := newTestRecorder()
		half := bound.Production().IdleTimeout / 2
		watch := rec.Watch("alpha", "m2", "/k", false)
		sleep(half)
		watch.Sent() // Only silences longer than half the idle timeout are recorded, so this one is not.
		sleep(half + 1)
		watch.Sent()
		sleep(s)
		watch.Sent()
		sleep(s)
		watch.Close()
		sleep(s)
		watch.Close()
		open := rec.Watch("alpha", "m3", "/l", false)
		r := rec.Finish()
		open.Sent()

		require.Equal(t, 2*half+1+2*s, r.Watches[0].Closed)
		require.Equal(t, 2*half+1+s, r.Watches[0].Last)
		require.Equal(t, []record.Silence{{From: half, To: 2*half + 1}}, r.Watches[0].Silences)
		require.Equal(t, 2, r.Watches[1].ID)
		require.Negative(t, r.Watches[1].Closed)
	})
}

func TestSilencesIgnoredWithoutIdleTimeout(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		timing := bound.Production()
		timing.IdleTimeout = 0
		rec := New(timing)
		watch := rec.Watch("alpha", "m2", "/k", false)
		sleep(time.Hour)
		watch.Sent()
		require.Empty(t, rec.Finish().Watches[0].Silences)
	})
}

func TestReaddedClusterStartsWithEmptyView(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		rec := newTestRecorder()
		rec.Given("alpha")
		rec.Commit(record.Commit{Begun: 1, Cluster: "alpha", Subject: first, Value: "1"})
		rec.View(record.View{Cluster: "alpha", Changes: []record.Change{{Subject: first, Value: "1"}}})
		require.True(t, rec.Complete("alpha"))
		require.True(t, rec.Fresh("alpha", 0, s))
		sleep(s)
		rec.Taken("alpha")
		sleep(s)
		rec.Given("alpha")
		require.False(t, rec.Complete("alpha"))
		require.False(t, rec.Fresh("alpha", 0, time.Hour))
		rec.View(record.View{Cluster: "alpha", Changes: []record.Change{{Subject: first, Value: "1"}}})
		require.True(t, rec.Complete("alpha"))
		sleep(s)
		require.Equal(t, []record.Tenure{{Cluster: "alpha", From: 0, To: s}, {Cluster: "alpha", From: 2 * s, To: -1}}, rec.Finish().Tenures)
	})
}

// A reload may remove a cluster and add it back at the same instant at which the harness samples the view. Each of the two views must still
// fall into its own tenure.
func TestViewAtReloadKeepsItsTenure(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		rec := newTestRecorder()
		rec.Given("alpha")
		sleep(s)
		rec.View(record.View{Cluster: "alpha", Revision: 1})
		rec.Taken("alpha")
		rec.Given("alpha")
		rec.View(record.View{Cluster: "alpha", Revision: 2})
		r := rec.Finish()
		require.Less(t, r.Views[0].At, r.Tenures[1].From)
		require.GreaterOrEqual(t, r.Views[1].At, r.Tenures[1].From)
	})
}

func TestFreshRequiresNewUpdateWithinTolerance(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		rec := newTestRecorder()
		see := func(subject record.Subject, value string) {
			rec.View(record.View{Cluster: "alpha", Changes: []record.Change{{Subject: subject, Value: value}}})
		}
		want := func(what string, fresh, complete bool) {
			t.Helper()
			require.Equal(t, fresh, rec.Fresh("alpha", s, s), "%s: fresh since 1s", what)
			require.Equal(t, complete, rec.Complete("alpha"), "%s: complete", what)
		}
		want("nothing happened", false, true)
		sleep(s)
		rec.Commit(record.Commit{Begun: s, Cluster: "alpha", Subject: first, Value: "1"})
		see(first, "1")
		want("shown, but begun at 1s and not since", false, true)
		sleep(s)
		rec.Commit(record.Commit{Begun: s, Cluster: "alpha", Subject: second, Value: "1"})
		see(second, "1")
		want("committed since and shown, but begun at 1s", false, true)
		rec.Commit(record.Commit{Begun: 2 * s, Cluster: "alpha", Subject: first, Value: "2"})
		want("committed and not shown", false, false)
		see(first, "2")
		want("shown", true, true)
		rec.Commit(record.Commit{Begun: 2 * s, Cluster: "alpha", Subject: second, Value: "2"})
		sleep(s)
		want("another not shown for as long as tolerated", true, false)
		sleep(1)
		want("and for longer", false, false)
	})
}

func TestCommitAfterReturnsFirstLaterUpdate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		rec := newTestRecorder()
		for _, c := range []record.Commit{
			{Begun: s, Cluster: "alpha"},
			{Begun: 3 * s, Cluster: "beta"},
			{Begun: 3 * s, Cluster: "alpha"},
			{Begun: 5 * s, Cluster: "alpha"},
		} {
			sleep(2 * s)
			c.Subject = first
			rec.Commit(c)
		}
		// The loop above committed the updates at 2 s, 4 s, 6 s and 8 s.
		for since, want := range map[time.Duration]time.Duration{0: 2 * s, s: 6 * s, 3*s - 1: 6 * s, 3 * s: 8 * s} {
			got, ok := rec.CommitAfter("alpha", since)
			require.True(t, ok, "one after %v", since)
			require.Equal(t, want, got, "the first after %v", since)
		}
		_, ok := rec.CommitAfter("alpha", 5*s)
		require.False(t, ok, "none was begun after 5s")
	})
}

func TestLookSeesCurrentRecord(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		rec := newTestRecorder()
		sleep(s)
		rec.Note("one")
		sleep(s)
		rec.Look(func(r *record.Record) {
			require.Equal(t, 2*s, r.End)
			require.Len(t, r.Notes, 1)
		})
		sleep(s)
		r := rec.Finish()
		rec.Note("too late")
		sleep(s)
		rec.Look(func(r *record.Record) {})
		require.Same(t, r, rec.Finish())
		require.Equal(t, 3*s, r.End)
		require.Len(t, r.Notes, 1)
	})
}

func TestRecorderConcurrentUse(t *testing.T) {
	rec := newTestRecorder()
	var all sync.WaitGroup
	for i := range 8 {
		all.Go(func() {
			for j := range 100 {
				rec.Commit(record.Commit{Cluster: "alpha", Subject: first, Value: fmt.Sprint(i, j)})
				rec.Fresh("alpha", 0, time.Hour)
				heal := rec.Fault(record.Fault{Text: "Isolate(alpha/m1)", Scope: record.ScopeOf("alpha", record.Crippled, "m1")})
				watch := rec.Watch("alpha", "m1", "/k", false)
				watch.Sent()
				watch.Close()
				heal()
				rec.Look(func(r *record.Record) { _ = r.Situation("alpha", r.End) })
			}
		})
	}
	all.Wait()
	r := rec.Finish()
	require.Len(t, r.Commits, 800)
	require.Len(t, r.Faults, 800)
	require.Len(t, r.Watches, 800)
}
