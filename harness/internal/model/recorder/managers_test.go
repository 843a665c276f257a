package recorder

import (
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/harness/bound"
	"github.com/stormwatch/stormwatch/harness/internal/model/delivery"
	"github.com/stormwatch/stormwatch/harness/record"
)

// Events of a cluster, such as faults and commits, are recorded once and shared by all managers. What a manager does, such as showing a
// view or opening a watch, is only in that manager's own record.
func TestEachManagerHasSeparateRecord(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		rec := newTestRecorder()
		rec.Leader("alpha", "m1", 2)
		healed := rec.Fault(record.Fault{Text: "Kill(alpha/m3)", Scope: record.ScopeOf("alpha", record.Crippled, "m3")})
		rec.Commit(record.Commit{Cluster: "alpha", Subject: first, Value: "1"})
		rec.Restored("alpha", 1, map[record.Subject]string{first: "0"})
		rec.Given("alpha")
		rec.View(record.View{Cluster: "alpha", Changes: []record.Change{{Subject: first, Value: "1"}}})
		sleep(s)

		rival := rec.Fork()
		require.Same(t, rival, rec.Of(2))
		require.Same(t, rec, rec.Of(1))
		rival.Given("alpha")
		rival.ManagerStarted()
		rec.Joined("alpha", "m4")
		over := rec.LoadPause("alpha")
		rec.Belief(record.Belief{Cluster: "alpha", Member: "m1"})
		rec.Commit(record.Commit{Cluster: "alpha", Subject: first, Value: "2"})
		rec.TakesKeys("alpha", "/a", "/b")
		rival.View(record.View{Cluster: "alpha", Changes: []record.Change{{Subject: first, Value: "2"}}})
		rival.Watch("alpha", "m2", "/k", false)
		require.True(t, rival.Complete("alpha"))
		require.False(t, rec.Complete("alpha"))
		sleep(s)
		healed()
		over()
		rival.ManagerClosing()
		sleep(s)
		rival.ManagerClosed()
		r := rec.Finish()

		require.Len(t, r.Others, 1)
		other := r.Others[0]
		require.Equal(t, []int{1, 2}, []int{r.Manager, other.Manager})
		require.Same(t, r.Run, other.Run)
		require.Len(t, r.Commits, 3)
		require.Equal(t, []record.Taken{{Cluster: "alpha", Key: "/a", At: s}, {Cluster: "alpha", Key: "/b", At: s}}, r.Taken)
		require.Equal(t, 2*s, r.Faults[0].To)
		require.Equal(t, []string{"1", "2"}, []string{r.Views[0].Changes[0].Value, other.Views[0].Changes[0].Value})
		require.Empty(t, r.Watches)
		require.Len(t, other.Watches, 1)
		require.Equal(t, s, other.ManagerStart)
		require.Equal(t, []record.Closing{{Manager: 2, From: 2 * s, To: 3 * s}}, r.Closings)
		require.Empty(t, other.Closings)
		require.Contains(t, r.Transcript(record.TranscriptOptions{}), "manager 2: manager closing")
	})
}

// A fault that is aimed at manager 2 is in the shared record, but FaultsOn must return it only for manager 2.
func TestManagerFaultSparesOtherManagers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		rec := newTestRecorder()
		aimed := record.Fault{
			Text: "BlackholeManager(alpha, 2)", Scope: record.ScopeOf("alpha", record.Unreachable, "m1", "m2", "m3"),
		}
		aimed.Scope.Manager = 2
		rec.Fault(aimed)
		rival := rec.Fork()
		third := rec.Fork()
		sleep(s)
		rec.Fault(aimed)
		sleep(s)
		for _, r := range []*Recorder{rec, third} {
			r.Look(func(r *record.Record) {
				require.Len(t, r.Faults, 2)
				require.Empty(t, r.FaultsOn("alpha"))
			})
		}
		rival.Look(func(r *record.Record) {
			require.Equal(t, r.Faults, r.FaultsOn("alpha"))
		})
	})
}

func TestClaimEndsAtItsDeadline(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		rec := newTestRecorder()
		limited := rec.Owns(record.Ownership{Cluster: "alpha", Lock: first, Until: 5 * s})
		ended := rec.Owns(record.Ownership{Cluster: "alpha", Lock: first, Until: 5 * s})
		unlimited := rec.Owns(record.Ownership{Cluster: "alpha", Lock: first, Until: -1})
		limited.Until(6 * s)
		sleep(2 * s)
		ended.End(rec.Now())
		ended.Until(9 * s) // The claim has already ended, so this has no effect.
		sleep(8 * s)
		limited.End(rec.Now())
		unlimited.End(rec.Now())
		open := rec.Owns(record.Ownership{Cluster: "alpha", Lock: first, Until: -1})
		gone := rec.Held(record.Holding{Cluster: "alpha", Key: "/k"})
		sleep(s)
		gone("m1", 7)
		gone("m2", 8)
		rec.ManagerClosing()
		sleep(s)
		_ = open
		r := rec.Finish()
		require.Equal(t, 6*s, r.OwnedUntil(r.Owned[0]))
		require.Equal(t, 2*s, r.OwnedUntil(r.Owned[1]))
		require.Equal(t, 10*s, r.OwnedUntil(r.Owned[2]))
		require.Equal(t, 11*s, r.OwnedUntil(r.Owned[3]), "what is claimed when the manager closes ends there")
		require.Equal(t, record.Holding{Cluster: "alpha", Key: "/k", From: 10 * s, To: 11 * s, Gone: 7, Member: "m1"}, r.Holdings[0])
		require.Contains(t, r.Transcript(record.TranscriptOptions{}), "claims to own")
	})
}

// A manager that locks through a library knows only the lock's prefix, and not its own key, so the harness must work out which key a claim
// refers to. The harness only polls the keys, so it may notice late that a key is gone.
func TestPrefixClaimResolvesToOwnKey(t *testing.T) {
	const ms = s / 1000
	for _, test := range []struct {
		name     string
		keys     []record.Holding // the keys under the prefix; a zero To means that the key is never deleted
		own      []int64          // the leases of the manager that claims the lock at 10 s; lease 9 belongs to another manager
		external bool             // whether the run uses an existing cluster, which the harness did not start
		want     int64            // the lease of the key that the claim must resolve to, or 0 for none
	}{
		{name: "resolves to the manager's only key", keys: []record.Holding{{Lease: 1, From: 9 * s}}, own: []int64{1}, want: 1},
		{
			name: "resolves to the manager's key even if the harness first sees it long after the claim",
			keys: []record.Holding{{Lease: 1, From: 20 * s}}, own: []int64{1}, want: 1,
		},
		{
			name: "resolves to the manager's new key if its old key was seen to go just after the claim",
			keys: []record.Holding{{Lease: 1, To: 10*s + 50*ms}, {Lease: 2, From: 10*s + 50*ms}}, own: []int64{1, 2}, want: 2,
		},
		{
			name: "resolves to the manager's own key if another manager waits behind it",
			keys: []record.Holding{{Lease: 1}, {Lease: 9}}, own: []int64{1}, want: 1,
		},
		{
			name: "resolves to the manager's own key if another manager's key is older",
			keys: []record.Holding{{Lease: 9}, {Lease: 1, From: 9 * s}}, own: []int64{1}, want: 1,
		},
		{name: "resolves to no key if the only key belongs to another manager", keys: []record.Holding{{Lease: 9}}, own: []int64{1}},
		{
			name: "resolves to the key whose owner is unknown if the manager has no known lease",
			keys: []record.Holding{{Lease: 9}, {Lease: 5}}, want: 5,
		},
		{
			name:     "resolves to the oldest key on an external cluster where owners are unknown",
			keys:     []record.Holding{{Lease: 5, Created: 3, To: 30 * s}, {Lease: 6, Created: 4}},
			external: true, want: 5,
		},
		{
			name:     "resolves to the next key on an external cluster if the oldest was seen to go just after the claim",
			keys:     []record.Holding{{Lease: 5, Created: 3, To: 10*s + 50*ms}, {Lease: 6, Created: 4}},
			external: true, want: 6,
		},
	} {
		t.Run(test.name, func(t *testing.T) {
			r := &record.Record{
				Run: &record.Run{
					Timing: bound.Production(), End: 60 * s, Leases: []record.Lease{{Cluster: "alpha", ID: 9, Manager: 2}},
				},
				Manager: 1, ManagerClose: -1,
			}
			if test.external {
				r.Beside = 10 * s
			}
			for _, id := range test.own {
				r.Leases = append(r.Leases, record.Lease{Cluster: "alpha", ID: id, Manager: 1})
			}
			for _, h := range test.keys {
				h.Cluster, h.Key = "alpha", "/jobs/one"
				if h.To == 0 {
					h.To = -1
				}
				r.Holdings = append(r.Holdings, h)
			}
			r.Owned = []record.Ownership{{Cluster: "alpha", Lock: first, Key: "/jobs/", From: 10 * s, To: -1, Until: -1}}
			resolveClaimKeys(r)
			require.Equal(t, test.want, r.Owned[0].Lease)
		})
	}
}

func TestRelayedTrafficIsDropped(t *testing.T) {
	r := New(bound.Timing{})
	r.Sent("alpha", delivery.Dials)
	r.Relayed()
	require.Empty(t, r.Until(r.Now()).Traffic)
	require.Empty(t, r.Finish().Traffic)
}
