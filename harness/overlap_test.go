package harness_test

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/fault"
	"github.com/stormwatch/stormwatch/harness/internal/counters"
	"github.com/stormwatch/stormwatch/harness/internal/etcd/cluster"
	"github.com/stormwatch/stormwatch/harness/record"
	"github.com/stormwatch/stormwatch/harness/virtual"
	"github.com/stormwatch/stormwatch/internal/testutil"
)

// The tests in this file cover bugs that overlapping faults caused in the harness itself. Random schedules found each bug, as a run that
// failed a correct manager or could not be judged.

// withWriter returns the candidate of [plain], and adds the function run to its workload as a second program.
func withWriter(run func(context.Context, *harness.Ledger) error) harness.Candidate {
	w := counters.Workload()
	w.Programs = func() []harness.Program {
		return []harness.Program{{Name: "counter", Run: counters.Count}, {Name: "writer", Run: run}}
	}
	w.Kinds = append(w.Kinds, harness.Kind{Name: "else"})
	c := plain()
	c.Workloads, c.Kinds = []*harness.Workload{w}, []string{"counter"}
	return c
}

// notes returns the notes of the record that contain a text.
func notes(r *harness.Result, text string) (lines []string) {
	for _, n := range r.Record.Notes {
		if strings.Contains(n.Text, text) {
			lines = append(lines, n.Text)
		}
	}
	return lines
}

// A workload's put that is stuck at a hung member reaches etcd when the member is healed. By then the workload has retried the put
// elsewhere and deleted the key. The late put must not bring the key back.
func TestLateWriteHasNoEffect(t *testing.T) {
	const key = "/else/late"
	subject := harness.Subject{Kind: "else", Name: "late"}
	var left int64 = -1
	c := withWriter(func(ctx context.Context, l *harness.Ledger) error {
		if err := wait(ctx, 10*time.Second); err != nil {
			return err
		}
		if err := l.Write(ctx, subject, "v", clientv3.OpPut(key, "v")); err != nil {
			return err
		}
		if err := l.Write(ctx, subject, "", clientv3.OpDelete(key)); err != nil {
			return err
		}
		<-ctx.Done()
		return ctx.Err()
	})
	execute(t, threeMembers, c, func(w *harness.World) {
		w.StartManager()
		alpha := w.Cluster("alpha")
		// The workload first sends its put to the leader, which answers too slowly. It retries at the first follower, whose disk hangs.
		hang := w.Inject(fault.HangDisk(alpha.Followers()[0]))
		slow := w.Inject(fault.SlowApply(alpha.Leader(), w.Timing().Election*9/10))
		w.Sleep(20 * time.Second)
		slow.Heal()
		w.Sleep(5 * time.Second)
		hang.Heal()
		w.Sleep(5 * time.Second)
		direct, err := alpha.Leader().Direct()
		if err != nil {
			w.Abort(err)
		}
		resp, err := direct.Get(context.Background(), key)
		if err != nil {
			w.Abort(err)
		}
		left = resp.Count
	})
	require.Zero(t, left)
}

// The slow leader applies each of the workload's writes, but answers too late. The workload's retry must notice that the write has taken
// effect, and must not write a second time.
func TestRetriedCounterWriteAppliesOnce(t *testing.T) {
	var version, revision int64
	r := execute(t, threeMembers, plain(), func(w *harness.World) {
		w.StartManager()
		alpha := w.Cluster("alpha")
		w.Inject(fault.SlowApply(alpha.Leader(), w.Timing().Election*9/10))
		w.Sleep(20 * time.Second)
		alpha.PauseLoad()
		direct, err := alpha.Followers()[0].Direct()
		if err != nil {
			w.Abort(err)
		}
		resp, err := direct.Get(context.Background(), counters.Prefix+"one")
		if err != nil || len(resp.Kvs) == 0 {
			w.Abort(fmt.Errorf("no counter: %w", err))
		}
		version, revision = resp.Kvs[0].Version, resp.Kvs[0].ModRevision
	})
	commits := r.Record.Commits
	require.Greater(t, len(commits), 5)
	require.EqualValues(t, len(commits), version, "each write of the ledger is one put in etcd")
	require.Equal(t, commits[len(commits)-1].Revision, revision)
}

func TestLedgerDistinguishesExpiryFromDeletion(t *testing.T) {
	const key = "/else/leased"
	subject := harness.Subject{Kind: "else", Name: "leased"}
	var deleted, lost error
	c := withWriter(func(ctx context.Context, l *harness.Ledger) error {
		lease, err := l.Grant(ctx)
		if err != nil {
			return err
		}
		put := clientv3.OpPut(key, "v", clientv3.WithLease(lease))
		if err := l.Write(ctx, subject, "v", put); err != nil {
			return err
		}
		deleted = l.Write(ctx, subject, "", clientv3.OpDelete(key))
		if err := l.Write(ctx, subject, "v", put); err != nil {
			return err
		}
		if err := wait(ctx, l.LeaseTTL()+10*time.Second); err != nil {
			return err
		}
		lost = l.Write(ctx, subject, "", clientv3.OpDelete(key))
		<-ctx.Done()
		return ctx.Err()
	})
	execute(t, oneMember, c, func(w *harness.World) {
		w.StartManager()
		w.Sleep(w.Timing().LeaseTTL + 2*time.Minute)
	})
	require.NoError(t, deleted)
	require.ErrorIs(t, lost, harness.ErrLeaseLost)
}

// A leader that applies entries late also answers late. If the workload always gave up on a write too early, no write would succeed, and
// the run could not be judged.
func TestLoadContinuesOnSlowLeader(t *testing.T) {
	for name, slow := range map[string]func(*harness.Member) fault.Fault{
		"the run is judged although each apply takes 3 s": func(m *harness.Member) fault.Fault {
			return fault.SlowApply(m, 3*time.Second)
		},
		"the run is judged although each disk write takes 700 ms": func(m *harness.Member) fault.Fault {
			return fault.SlowDisk(m, 700*time.Millisecond)
		},
	} {
		t.Run(name, func(t *testing.T) {
			r := execute(t, oneMember, plain(), func(w *harness.World) {
				w.StartManager()
				w.Inject(slow(w.Cluster("alpha").Leader()))
				w.Sleep(time.Minute)
			})
			require.NotEqual(t, record.NotJudged, r.Outcome, r.String())
		})
	}
}

// etcd reports the term of the last entry that a member has applied. So a leader that applies nothing reports an older term than the one in
// which it leads. The harness must still recognize that member as the leader.
func TestLeaderWithHungApplyIsDetected(t *testing.T) {
	led := false
	execute(t, threeMembers, plain(), func(w *harness.World) {
		w.StartManager()
		alpha := w.Cluster("alpha")
		m := alpha.Followers()[0]
		w.Inject(fault.HangApply(m))
		w.Inject(fault.MoveLeader(alpha.Followers()[1])) // raises the term, which the hung member does not apply
		w.Inject(fault.MoveLeader(m))
		led = alpha.Leader() == m
	})
	require.True(t, led)
}

// A restarted member must apply its log before it serves clients, and may win an election before then. The harness cannot see that such a
// member leads, so the workload must write through the other members.
func TestLoadContinuesIfLeaderNotServing(t *testing.T) {
	r := execute(t, threeMembers, plain(), func(w *harness.World) {
		w.StartManager()
		leader := w.Cluster("alpha").Leader()
		w.Inject(fault.HangApply(leader))
		w.Inject(fault.Restart(leader))
		w.Inject(fault.Freeze(w.Cluster("alpha").Leader()))
		w.Sleep(time.Minute)
	})
	require.NotEqual(t, record.NotJudged, r.Outcome, r.String())
}

// The harness looks for leaked leases at the member that has applied the most entries. A lagging leader might still list a lease that the
// manager has revoked.
func TestLeakCheckIgnoresLaggingLeader(t *testing.T) {
	c := wrapPlain(func(m harness.Manager) harness.Manager { return &leaseHolder{Manager: m} })
	clusters := []harness.Spec{{Name: "alpha", Members: 3}, {Name: "beta", Members: 1}}
	r := execute(t, clusters, c, func(w *harness.World) {
		alpha, beta := w.Cluster("alpha"), w.Cluster("beta")
		w.StartManager()
		w.Inject(fault.HangApply(alpha.Leader()))
		w.Manage(beta)
	})
	require.Empty(t, r.Record.Left)
}

// leaseHolder is a manager that holds a lease in the cluster alpha while it manages alpha. To revoke the lease, it tries one member after
// another.
type leaseHolder struct {
	harness.Manager
	client *clientv3.Client
	lease  clientv3.LeaseID
}

func (l *leaseHolder) Apply(ctx context.Context, targets []harness.Target) error {
	if err := l.Manager.Apply(ctx, targets); err != nil {
		return err
	}
	if targets[0].Cluster == "alpha" {
		var err error
		if l.client, err = clientv3.New(targets[0].Config()); err != nil {
			return err
		}
		granted, err := l.client.Grant(ctx, 60)
		if err == nil {
			l.lease = granted.ID
		}
		return err
	}
	return l.drop(ctx)
}

func (l *leaseHolder) drop(ctx context.Context) error {
	if l.client == nil {
		return nil
	}
	defer func() { l.client = nil }()
	for _, endpoint := range l.client.Endpoints() {
		l.client.SetEndpoints(endpoint)
		attempt, cancel := context.WithTimeout(ctx, 100*time.Millisecond)
		_, err := l.client.Revoke(attempt, l.lease)
		cancel()
		if err == nil {
			break
		}
	}
	return l.client.Close()
}

func (l *leaseHolder) Close() error {
	_ = l.drop(context.Background())
	return l.Manager.Close()
}

func TestLoadResumesIfPauseFails(t *testing.T) {
	var refused error
	r := execute(t, oneMember, plain(), func(w *harness.World) {
		w.StartManager()
		alpha := w.Cluster("alpha")
		hang := w.Inject(fault.HangDisk(alpha.Leader()))
		w.Sleep(2 * w.Timing().Load)
		_, refused = (*cluster.Cluster)(alpha).TryPauseLoad()
		hang.Heal()
	})
	require.ErrorContains(t, refused, "cluster alpha: an update is still under way")
	require.NotEqual(t, record.NotJudged, r.Outcome, r.String())
}

// A member that restarts while its cluster has no quorum cannot serve until the quorum is back. Healing a Kill, which restarts the member,
// must not wait that long.
func TestRestartWithoutQuorumDoesNotBlock(t *testing.T) {
	var took time.Duration
	r := execute(t, threeMembers, plain(), func(w *harness.World) {
		w.StartManager()
		alpha := w.Cluster("alpha")
		leader, followers := alpha.Leader(), alpha.Followers()
		kill := w.Inject(fault.Kill(followers[0]))
		hangs := []*harness.Injection{w.Inject(fault.HangDisk(leader)), w.Inject(fault.HangDisk(followers[1]))}
		began := w.Elapsed()
		kill.Heal()
		took = w.Elapsed() - began
		for _, h := range hangs {
			h.Heal()
		}
		w.RequireFresh(alpha)
	})
	require.NotEqual(t, record.NotJudged, r.Outcome, r.String())
	require.Less(t, took, 15*time.Second)
	require.Len(t, notes(r, "is running and will serve when it can"), 1)
}

// The harness's first request to add a member times out, but etcd carries it out. From then on the cluster has no quorum until the new
// member runs, so the harness must start that member anyway.
func TestMemberStartsAfterAddTimesOut(t *testing.T) {
	members := 0
	r := execute(t, oneMember, plain(), func(w *harness.World) {
		w.StartManager()
		alpha := w.Cluster("alpha")
		w.Inject(fault.SlowApply(alpha.Leader(), 3*time.Second))
		w.Inject(fault.AddMember(alpha))
		members = len(alpha.Members())
	})
	require.Equal(t, 2, members)
	require.NotEqual(t, record.NotJudged, r.Outcome, r.String())
}

func TestHealDoesNotRestartRemovedMember(t *testing.T) {
	r := execute(t, threeMembers, plain(), func(w *harness.World) {
		w.StartManager()
		m := w.Cluster("alpha").Followers()[0]
		kill := w.Inject(fault.Kill(m))
		w.Inject(fault.RemoveMember(m))
		kill.Heal()
	})
	require.NotEqual(t, record.NotJudged, r.Outcome, r.String())
}

func TestRemovedLeaderIsNoStaleLeader(t *testing.T) {
	var removed string
	r := execute(t, threeMembers, plain(), func(w *harness.World) {
		w.StartManager()
		w.Sleep(5 * time.Second) // etcd refuses a membership change until the members have been connected for 5 s
		leader := w.Cluster("alpha").Leader()
		removed = leader.Name()
		w.Inject(fault.RemoveMember(leader))
		w.Sleep(w.Bounds().Election())
	})
	require.NotEqual(t, record.NotJudged, r.Outcome, r.String())

	transcript := r.Record.Transcript(record.TranscriptOptions{})
	require.NotContains(t, transcript, "still calls itself leader")
	require.Regexp(t, removed+` +is down`, transcript)
}

// A manager cannot revoke its lease in a cluster that has lost its quorum, so such a lease does not count as left behind.
func TestUnrevocableLeaseIsNoLeak(t *testing.T) {
	c := wrapPlain(func(m harness.Manager) harness.Manager { return &leaseHolder{Manager: m} })
	r := execute(t, twoClusters, c, func(w *harness.World) {
		w.StartManager()
		w.Inject(fault.HangDisk(w.Cluster("alpha").Leader()))
		w.Manage(w.Cluster("beta"))
	})
	require.Empty(t, r.Record.Left)
}

func TestMembershipChangesRequireQuorum(t *testing.T) {
	execute(t, threeMembers, plain(), func(w *harness.World) {
		w.StartManager()
		alpha := w.Cluster("alpha")
		leader := alpha.Leader()
		for _, m := range alpha.Members() {
			w.Inject(fault.HangApply(m))
		}
		began := w.Elapsed()
		_, err := w.Begin(fault.AddMember(alpha))
		require.ErrorContains(t, err, "has lost its quorum")
		_, err = w.Begin(fault.RemoveMember(leader))
		require.ErrorContains(t, err, "has lost its quorum")
		require.Equal(t, began, w.Elapsed())
	})
	execute(t, oneMember, plain(), func(w *harness.World) {
		w.StartManager()
		_, err := w.Begin(fault.RemoveMember(w.Cluster("alpha").Leader()))
		require.ErrorContains(t, err, "is the only member of its cluster")
	})
}

// A measured recovery time includes any time in which the workload commits nothing. So the workload must write through a new leader
// promptly. It may only finish its current attempt, which takes up to half an election timeout, and pause once.
func TestLoadResumesPromptlyAfterElection(t *testing.T) {
	testutil.SkipIfShort(t)
	seeds := uint64(5)
	if testutil.IsNightly() {
		seeds = 20
	}

	for seed := range seeds {
		s := harness.Scenario{Name: "a-test", Clusters: threeMembers, Body: func(w *harness.World) {
			w.StartManager()
			w.Inject(fault.HangDisk(w.Cluster("alpha").Leader()))
			w.Sleep(10 * time.Second)
		}}
		r := harness.Execute(t.Context(), virtual.New(t, seed), s, plain(), harness.Options{Seed: seed})
		timing := r.Record.Timing
		allowed := timing.Election/2 + 2*timing.Heartbeat + timing.Observe
		leader := slices.IndexFunc(r.Record.Leaders, func(l record.Leader) bool { return l.Term > 2 })
		require.Positive(t, leader, "the cluster elects another leader")
		led := r.Record.Leaders[leader].At
		first := slices.IndexFunc(r.Record.Commits, func(c record.Commit) bool { return c.At > led })
		require.LessOrEqual(t, r.Record.Commits[first].At-led, allowed, "seed %d", seed)
	}
}
