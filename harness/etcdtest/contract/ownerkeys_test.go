package contract_test

import (
	"context"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/concurrency"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/etcdtest/contract"
	"github.com/stormwatch/stormwatch/harness/fault"
	"github.com/stormwatch/stormwatch/harness/internal/report/explain/snippets"
	"github.com/stormwatch/stormwatch/harness/record"
)

// This file tests how a run finds the keys of an election, and which of them back a claim.

// registersIn is a term that only keeps a registration in a folder.
func registersIn(folder string) term {
	return func(ctx context.Context, p contract.Process, _ func(bool)) error {
		return snippets.Register(ctx, p.Client, folder+p.Addr, p.Addr, 3*time.Second)
	}
}

// byRewriting is a term without a lease. The leader rewrites the key every second, and leads for validFor after each write. A standby
// takes the key once it has not changed for 10 s.
func byRewriting(key string, validFor time.Duration) term {
	return func(ctx context.Context, p contract.Process, leads func(bool)) error {
		expiry := time.AfterFunc(validFor, func() { leads(false) })
		defer expiry.Stop()
		defer leads(false)

		var seen int64
		var seenAt time.Time
		for ok := true; ok; ok = snippets.Pause(ctx, time.Second) {
			read, err := snippets.Do(ctx, p.Client, clientv3.OpGet(key))
			if err != nil {
				continue
			}
			var revision int64
			holder := p.Addr
			for _, kv := range read.Get().Kvs {
				revision, holder = kv.ModRevision, string(kv.Value)
			}
			if revision != seen {
				seen, seenAt = revision, time.Now()
			}
			if holder != p.Addr && time.Since(seenAt) < 10*time.Second {
				leads(false)
				continue
			}

			sent := time.Now()
			isUnchanged := clientv3.Compare(clientv3.ModRevision(key), "=", revision)
			put := clientv3.OpTxn([]clientv3.Cmp{isUnchanged}, []clientv3.Op{clientv3.OpPut(key, p.Addr)}, nil)
			if r, err := snippets.Do(ctx, p.Client, put); err == nil && r.Txn().Succeeded {
				leads(true)
				expiry.Reset(validFor - time.Since(sent))
			}
		}
		return nil
	}
}

func TestLockIsFoundAmongOtherKeys(t *testing.T) {
	const key = "/db/leader"
	leased, unleased := byDeadline(key, asOffered), byRewriting(key, 8*time.Second)

	for name, terms := range map[string][]term{
		"the instances register":             {registersIn("/db/members/"), leased},
		"they register beside the lock":      {registersIn("/db/"), leased},
		"it has no lease":                    {unleased},
		"it has no lease, and they register": {registersIn("/db/members/"), unleased},
	} {
		t.Run(name, func(t *testing.T) {
			r := runScenario(t, "owner-blackholed", contract.NewElection("mine", repeating(terms...)), 1)
			require.Equal(t, record.Passed, r.Outcome, r)
			require.Equal(t, []string{key}, r.Record.LockPrefixes)
			require.NotEmpty(t, r.Record.Others[0].Owned, "the standby has not taken over")
		})
	}
}

// byOldestKey is a home-made queue whose leader also needs the constant key /id. If waits is false, a standby gives up after one look.
func byOldestKey(waits bool) term {
	return func(ctx context.Context, p contract.Process, leads func(bool)) error {
		defer leads(false)
		session, err := concurrency.NewSession(p.Client, concurrency.WithTTL(10))
		if err != nil {
			return err
		}
		defer session.Close()
		own := "/queue/" + p.Addr
		_, _ = p.Client.Put(ctx, "/id", "7")
		_, _ = p.Client.Put(ctx, own, "", clientv3.WithLease(session.Lease()))

		for ok := true; ok; ok = waits && snippets.Pause(ctx, 200*time.Millisecond) {
			id, _ := p.Client.Get(ctx, "/id")
			oldest, err := p.Client.Get(ctx, "/queue/", clientv3.WithFirstCreate()...)
			if err != nil || id == nil || id.Count == 0 {
				return err
			}
			leads(oldest.Count > 0 && string(oldest.Kvs[0].Key) == own)
		}
		<-ctx.Done()
		return nil
	}
}

func TestConstantKeyIsNotTakenForTheLock(t *testing.T) {
	for name, c := range map[string]struct{ waits, startsOnce bool }{
		"the standby takes over": {waits: true}, "it never does": {}, "there is no standby": {waits: true, startsOnce: true},
	} {
		t.Run(name, func(t *testing.T) {
			candidate := contract.NewElection("mine", repeating(byOldestKey(c.waits)))
			candidate.StartsOnce = c.startsOnce
			r := runCandidate(t, candidate, stayCalm)
			require.Equal(t, []string{"/queue/"}, r.Record.LockPrefixes, r)
		})
	}
}

func TestTwoLeadersWithoutALeaseFail(t *testing.T) {
	c := contract.NewElection("mine", repeating(byRewriting("/db/leader", 15*time.Second)))
	r := runScenario(t, "owner-blackholed", c, 1)
	require.Equal(t, []string{"one owner: two-owners"}, problemsOf(r), r)
}

// rotating is an election whose leader moves its key to a new lease every second.
func rotating(ctx context.Context, p contract.Process, leads func(bool)) error {
	const key = "/leader"
	expiry := time.AfterFunc(p.TTL, func() { leads(false) })
	defer expiry.Stop()
	defer leads(false)

	var previous clientv3.LeaseID
	revoke := func(id clientv3.LeaseID) { _, _ = p.Client.Revoke(context.WithoutCancel(ctx), id) }
	defer func() { revoke(previous) }()
	for ok := true; ok; ok = snippets.Pause(ctx, time.Second) {
		sent := time.Now()
		lease, err := p.Client.Grant(ctx, int64(p.TTL.Seconds()))
		if err != nil {
			return err
		}
		put := clientv3.OpPut(key, p.Addr, clientv3.WithLease(lease.ID))
		isOwn := clientv3.Compare(clientv3.LeaseValue(key), "=", previous)
		isFree := clientv3.Compare(clientv3.CreateRevision(key), "=", 0)
		r, err := p.Client.Txn(ctx).If(isFree).Then(put).Else(clientv3.OpTxn([]clientv3.Cmp{isOwn}, []clientv3.Op{put}, nil)).Commit()
		if err != nil || !r.Succeeded && !r.Responses[0].GetResponseTxn().Succeeded {
			revoke(lease.ID)
			return err
		}
		leads(true)
		expiry.Reset(p.TTL - time.Second - time.Since(sent))
		revoke(previous)
		previous = lease.ID
	}
	return nil
}

func TestNewLeaseDoesNotInterruptAClaim(t *testing.T) {
	r := runCandidate(t, contract.NewElection("mine", repeating(rotating)), stayCalm)
	require.Equal(t, record.Passed, r.Outcome, r)
	require.Len(t, r.Record.Owned, 1)
}

func TestLeaderThatHasJustWonGetsTimeToNotice(t *testing.T) {
	// The harness polls every 50 ms, so these delays put the revocation before and after its first look at the claim and at the key.
	for _, delay := range []time.Duration{time.Millisecond, 25 * time.Millisecond, 70 * time.Millisecond} {
		t.Run(fmt.Sprint(delay), func(t *testing.T) {
			var isLeader atomic.Bool
			observed := func(ctx context.Context, p contract.Process, leads func(bool)) error {
				return bySession("/billing", 0)(ctx, p, func(is bool) { isLeader.Store(is); leads(is) })
			}
			r := runCandidate(t, contract.NewElection("mine", repeating(observed)), func(w *harness.World, alpha *harness.Cluster) {
				w.Inject(fault.LoseLease(alpha))
				for _, want := range []bool{false, true} {
					for isLeader.Load() != want {
						w.Sleep(time.Millisecond)
					}
				}
				w.Sleep(delay)
				w.Inject(fault.LoseLease(alpha))
				w.Sleep(15 * time.Second)
			})
			require.Equal(t, record.Passed, r.Outcome, r)
		})
	}
}

// neverStepsDown campaigns again when its session has ended, but keeps leading while it waits.
func neverStepsDown(p contract.Process) (leads func() bool, stop func() error, err error) {
	var isLeader atomic.Bool
	go func() {
		for p.Context.Err() == nil {
			session, err := concurrency.NewSession(p.Client, concurrency.WithTTL(10), concurrency.WithContext(p.Context))
			if err != nil {
				snippets.Pause(p.Context, time.Second)
				continue
			}
			if snippets.Campaign(p.Context, p.Client, concurrency.NewElection(session, "/billing"), p.Addr) == nil {
				isLeader.Store(true)
				<-session.Done()
			}
			session.Orphan()
			_, _ = p.Client.Revoke(context.WithoutCancel(p.Context), session.Lease())
		}
	}()
	return isLeader.Load, nil, nil
}

func TestClaimKeptUnderANewLeaseIsOneProblem(t *testing.T) {
	c := contract.NewElection("mine", neverStepsDown)
	r := runCandidate(t, c, func(w *harness.World, alpha *harness.Cluster) {
		w.StartRival()
		cut := w.Inject(fault.BlackholeManager(alpha, 1))
		w.Sleep(15 * time.Second)
		cut.Heal()
		w.Sleep(20 * time.Second)
	})
	require.Equal(t, []string{"lock-held-too-long"}, problemsOf(r), r)
	require.Len(t, r.Record.Owned, 1)
	require.Equal(t, 1, strings.Count(r.Record.Transcript(record.TranscriptOptions{}), "still claims to own"))
}
