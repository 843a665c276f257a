package contract_test

import (
	"context"
	"errors"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"go.etcd.io/etcd/api/v3/mvccpb"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/concurrency"

	"github.com/stormwatch/stormwatch/harness/etcdtest/contract"
	"github.com/stormwatch/stormwatch/internal/testutil"
)

// The tests in this file check the table of promises that a contract test prints. A row may claim only what was checked, and a flaw must be
// reported under the promise that it breaks.

// releasedBy returns a contract test of a sessionLock that calls release in place of unlock. release gets the context with which the lock
// was acquired, and the real unlock.
func releasedBy(release func(ctx context.Context, unlock func() error) error, o contract.Options) func(*testing.T) {
	return func(t *testing.T) {
		contract.TestLock(t, func(p contract.Process) (contract.LockFunc, func() error, error) {
			return func(ctx context.Context) (func() error, <-chan struct{}, error) {
				unlock, lost, err := sessionLock(p.Client, p)(ctx)
				return func() error { return release(ctx, unlock) }, lost, err
			}, nil, nil
		}, o)
	}
}

func TestSlowHandoverIsMeasured(t *testing.T) {
	late := func(_ context.Context, unlock func() error) error {
		time.AfterFunc(5*time.Second, func() { _ = unlock() })
		return nil
	}
	lateIfCancelled := func(ctx context.Context, unlock func() error) error {
		if ctx.Err() != nil {
			return late(ctx, unlock)
		}
		return unlock()
	}
	within := func(limit time.Duration) contract.Options { return contract.Options{Handover: limit} }

	testCases(t, map[string]modelCase{
		"a release that is 5 s late only gets a note without a limit": {
			releasedBy(late, within(0)), "handover", "", `note +handover .* no holder for 5s: set Options.Handover`,
		},
		"a release that is 5 s late breaks a limit of 3 s": {
			releasedBy(late, within(3*time.Second)), "handover", "handover", `there is no holder for 5\S*s, although`,
		},
		"a release that is 5 s late keeps a limit of 6 s": {
			releasedBy(late, within(6*time.Second)), "handover", "", "its scripted run has passed",
		},
		"a release that is late only after cancellation breaks the limit": {
			releasedBy(lateIfCancelled, within(3*time.Second)), "handover", "handover", "the holder's context has ended",
		},
	})
	t.Run("a release that is late only after cancellation gets no note without a limit", func(t *testing.T) {
		r := inChild(t, releasedBy(lateIfCancelled, within(0)), "^handover$", "-test.short")
		require.Contains(t, r, "its scripted run has passed")
		require.Empty(t, r.promises("note"), r)
	})
}

func TestHandoverLeavesOutRetryPause(t *testing.T) {
	tryLock := func(releaseTime time.Duration) func(*testing.T) {
		return func(t *testing.T) {
			contract.TestLock(t, func(p contract.Process) (contract.LockFunc, func() error, error) {
				session, err := sessionOf(p)
				return func(ctx context.Context) (func() error, <-chan struct{}, error) {
					mutex := concurrency.NewMutex(session, "/lock")
					unlock := func() error {
						time.Sleep(releaseTime)
						return mutex.Unlock(p.Context)
					}
					return unlock, session.Done(), mutex.TryLock(ctx)
				}, nil, err
			}, contract.Options{Handover: 500 * time.Millisecond})
		}
	}
	testCases(t, map[string]modelCase{
		"a lock that is polled and released at once keeps a limit of 500 ms": {tryLock(0), "handover", "", "its scripted run has passed"},
		"a lock that takes 2 s to release breaks a limit of 500 ms": {
			tryLock(2 * time.Second), "handover", "handover", "there is no holder for",
		},
	})
}

// slowElection returns a contract test of a correct election, with limit as Options.Handover. The old leader keeps leading for drain after
// stop is called, and its successor waits for gap before it begins to lead.
func slowElection(drain, gap, limit time.Duration) func(*testing.T) {
	slowLock := func(client *clientv3.Client, p contract.Process) contract.LockFunc {
		return func(ctx context.Context) (func() error, <-chan struct{}, error) {
			unlock, lost, err := sessionLock(client, p)(ctx)
			if err == nil {
				time.Sleep(gap)
			}
			return unlock, lost, err
		}
	}

	return func(t *testing.T) {
		contract.TestElection(t, func(p contract.Process) (func() bool, func() error, error) {
			leads, stop, err := flawless.campaign(p, slowLock)
			return leads, func() error {
				if leads() {
					time.Sleep(drain)
				}
				return stop()
			}, err
		}, contract.Options{Handover: limit})
	}
}

func TestHandoverCountsOnlyTimeWithoutLeader(t *testing.T) {
	const ms, both = time.Millisecond, "handover|stable"
	testCases(t, map[string]modelCase{
		"450 ms without a leader keep a limit of 480 ms":  {slowElection(0, 450*ms, 480*ms), both, "", "its scripted run has passed"},
		"750 ms without a leader break a limit of 480 ms": {slowElection(0, 750*ms, 480*ms), both, "handover", "there is no leader for"},
		"a leader that keeps leading for 3 s while it stops keeps a limit of 1 s": {
			slowElection(3*time.Second, 0, time.Second), both, "", "its scripted run has passed",
		},
	})
}

func TestRowOfBlindLockHasItsLimit(t *testing.T) {
	if !isChild() {
		testutil.Long(t)
	}
	r := inChild(t, func(t *testing.T) {
		o := contract.Options{}
		o.Chaos.Runs = 3
		contract.TestLock(t, func(p contract.Process) (contract.LockFunc, func() error, error) {
			return func(ctx context.Context) (func() error, <-chan struct{}, error) {
				unlock, _, err := sessionLock(p.Client, p)(ctx)
				return unlock, nil, err
			}, nil, nil
		}, o)
	}, "^exclusive$")
	require.Regexp(t, `kept +exclusive .*\(checked only until a lease is lost`, r)
}

// announcer is a registration that writes two keys under one lease. A term is the time for which one such lease lasts.
type announcer struct {
	// guarded lists the prefixes of the keys that the announcer reads each second. It registers again if such a key is missing.
	guarded []string
	// The announcer gives up silently after losing maxTerms leases, or after maxFailures failed attempts in a row. Zero means never.
	maxTerms, maxFailures int
	// exitsAfter is the number of lost leases after which the announcer exits with an error. Zero means never.
	exitsAfter int
	// hasSpareLease makes the announcer renew a second lease, which has no keys.
	hasSpareLease bool
}

func (a announcer) test(t *testing.T) {
	contract.TestRegistration(t, func(p contract.Process) (func() error, error) {
		go a.run(p)
		return nil, nil
	})
}

func (a announcer) run(p contract.Process) {
	if a.hasSpareLease {
		_, _ = sessionOf(p)
	}

	terms, failures := 0, 0
	for ; p.Context.Err() == nil; pause(p.Context, time.Second) {
		if a.announce(p) != nil {
			failures++
			if failures == a.maxFailures {
				return
			}
			continue
		}

		failures = 0
		terms++
		if terms == a.exitsAfter {
			p.Fail(errors.New("the session has ended"))
		}
		if terms == a.maxTerms {
			return
		}
	}
}

// announce writes both keys, and blocks until their lease or a guarded key is lost. It returns an error only if it could not register.
func (a announcer) announce(p contract.Process) error {
	ctx, cancel := context.WithTimeout(p.Context, 3*time.Second)
	defer cancel()
	lease, err := p.Client.Grant(ctx, int64(p.TTL.Seconds()))
	if err != nil {
		return err
	}
	leased := clientv3.WithLease(lease.ID)
	_, err = p.Client.Txn(ctx).Then(clientv3.OpPut("/health/"+p.Addr, "", leased), clientv3.OpPut("/service/"+p.Addr, "", leased)).Commit()
	if err != nil {
		return err
	}
	session, err := concurrency.NewSession(p.Client, concurrency.WithLease(lease.ID), concurrency.WithContext(p.Context))
	if err != nil {
		return err
	}
	defer session.Orphan()

	for ; session.Ctx().Err() == nil; pause(session.Ctx(), time.Second) {
		for _, prefix := range a.guarded {
			if got, err := p.Client.Get(session.Ctx(), prefix+p.Addr); err == nil && got.Count == 0 {
				return nil
			}
		}
	}
	return nil
}

func TestKeysAreDeletedOneByOne(t *testing.T) {
	wrongKey := announcer{guarded: []string{"/health/"}}
	testCases(t, map[string]modelCase{
		"a registration that checks only one of its two keys gets a note": {
			wrongKey.test, "keys-deleted", "", `(?s)kept +keys-deleted.*note +keys-deleted +if only "/service/10.0.0.1:80" is`,
		},
		"a lock holder that does not watch its second key gets a note": {
			lockOn(withBadge), "keys-deleted", "", `(?s)kept +keys-deleted.*note +keys-deleted +if only "/badge/`,
		},
	})
	t.Run("a registration that checks both of its keys gets no note", func(t *testing.T) {
		r := inChild(t, announcer{guarded: []string{"/health/", "/service/"}}.test, "^keys-deleted$", "-test.short")
		require.Equal(t, []string{"keys-deleted"}, r.promises("kept"), r)
		require.Empty(t, r.promises("note"), r)
	})
}

func TestRowCountsKeysThatWereSkipped(t *testing.T) {
	r := inChild(t, func(t *testing.T) {
		contract.TestRegistration(t, func(p contract.Process) (func() error, error) {
			go announcer{guarded: []string{"/health/", "/service/"}}.run(p)
			time.AfterFunc(2*p.TTL, func() {
				if session, err := sessionOf(p); err == nil {
					_, _ = p.Client.Put(p.Context, "/late", "", clientv3.WithLease(session.Lease()))
				}
			})
			return nil, nil
		})
	}, "^keys-deleted$")
	require.Regexp(t, `kept +keys-deleted .*\(only 2 of its 3 keys`, r)
}

// withBadge is a keyLock whose holder also writes a key below /badge/, and does not notice if that key is deleted.
func withBadge(client *clientv3.Client, p contract.Process) contract.LockFunc {
	return func(ctx context.Context) (func() error, <-chan struct{}, error) {
		unlock, lost, err := keyLock(true)(client, p)(ctx)
		if err != nil {
			return nil, nil, err
		}
		session, err := sessionOf(p)
		if err != nil {
			return nil, nil, errors.Join(err, unlock())
		}

		_, err = client.Put(ctx, "/badge/"+p.Addr, "", clientv3.WithLease(session.Lease()))
		return func() error { return errors.Join(session.Close(), unlock()) }, lost, err
	}
}

// exitingLock is a lock without a channel that reports its loss. Instead, its process exits when its session ends.
func exitingLock(client *clientv3.Client, p contract.Process) contract.LockFunc {
	return func(ctx context.Context) (func() error, <-chan struct{}, error) {
		session, err := sessionOf(p)
		if err != nil {
			return nil, nil, err
		}
		context.AfterFunc(session.Ctx(), func() { p.Fail(errors.New("the session has ended")) })

		mutex := concurrency.NewMutex(session, "/lock")
		return func() error { return mutex.Unlock(p.Context) }, nil, mutex.Lock(ctx)
	}
}

func TestRestartAfterLostLeaseIsNoted(t *testing.T) {
	const note = `(?s)kept +lost-lease.*note +lost-lease .* gives up`
	testCases(t, map[string]modelCase{
		"a registration that exits at its first lost lease gets a note":  {announcer{exitsAfter: 1}.test, "lost-lease", "", note},
		"a registration that exits at its second lost lease gets a note": {announcer{exitsAfter: 2}.test, "lost-lease", "", note},
		"a lock that exits instead of reporting its loss gets a note":    {lockOn(exitingLock), "lost-lease", "", note},
	})
	t.Run("a registration that replaces its lease without exiting gets no note", func(t *testing.T) {
		r := inChild(t, announcer{}.test, "^lost-lease$", "-test.short")
		require.Equal(t, []string{"lost-lease"}, r.promises("kept"), r)
		require.Empty(t, r.promises("note"), r)
	})
}

func TestExitInOutageHasItsOwnNote(t *testing.T) {
	exitsInOutage := func(client *clientv3.Client, p contract.Process) contract.LockFunc {
		ctx, cancel := context.WithTimeout(p.Context, 5*time.Minute)
		defer cancel()
		_, err := client.Get(ctx, "/version")
		p.Fail(err)
		return leasedLock(client, p)
	}
	r := inChild(t, electionOn(exitsInOutage), "^lost-lease$")
	require.NotContains(t, r, "that loses its lease gives up")
	require.Regexp(t, `note +lost-lease +an instance in a long outage gives up`, r)
}

func TestLaterLossExcusesNoFirstLoss(t *testing.T) {
	const both = "lost-lease|long-outage"
	testCases(t, map[string]modelCase{
		"giving up at the second lost lease and after four errors breaks two promises": {
			announcer{maxTerms: 2, maxFailures: 4}.test, both, "lost-lease long-outage", "",
		},
		"two ways of giving up still break two promises if a spare lease exists": {
			announcer{maxTerms: 2, maxFailures: 4, hasSpareLease: true}.test, both, "lost-lease long-outage", "",
		},
		"giving up at the first lost lease breaks lost-lease and blocks long-outage": {
			announcer{maxTerms: 1}.test, both, "lost-lease", `blocked +long-outage +by lost-lease`,
		},
		"giving up at the second lost lease breaks lost-lease and keeps long-outage": {
			announcer{maxTerms: 2}.test, both, "lost-lease", `kept +long-outage`,
		},
	})
}

// quittingLock is a lock that refuses all later calls in a process once one of its writes has failed.
func quittingLock(client *clientv3.Client, p contract.Process) contract.LockFunc {
	var quit sync.Once
	hasQuit := make(chan struct{})
	return func(ctx context.Context) (func() error, <-chan struct{}, error) {
		select {
		case <-hasQuit:
			return nil, nil, errTaken
		default:
		}

		if _, err := client.Put(ctx, "/attempts", ""); err != nil {
			quit.Do(func() { close(hasQuit) })
			return nil, nil, err
		}
		return leasedLock(client, p)(ctx)
	}
}

func TestFlawOfRecoverySparesHandover(t *testing.T) {
	if !isChild() {
		testutil.Long(t)
	}
	r := inChild(t, lockOn(quittingLock), "^handover$")
	require.Equal(t, []string{"recovers"}, r.promises("broken"), r)
	require.Contains(t, r, "although a new instance can win")
}

// idleInQueue is a lock with a bug in the successor: if a request fails after it has won the lock, it keeps its key in etcd but never
// reports that it has won.
func idleInQueue(client *clientv3.Client, p contract.Process) contract.LockFunc {
	return func(ctx context.Context) (func() error, <-chan struct{}, error) {
		unlock, lost, err := flawless.lockWith(client, p)(ctx)
		if err != nil || !strings.HasSuffix(p.Addr, ":8000") { // In the script of handover, the successor has the port 8000.
			return unlock, lost, err
		}
		if _, err := client.Delete(ctx, "/vacant"); err != nil {
			<-ctx.Done()
			return nil, nil, errors.Join(err, unlock())
		}
		return unlock, lost, nil
	}
}

func TestIdleWaiterSparesHandover(t *testing.T) {
	testutil.Long(t)
	r := inChild(t, electionOn(idleInQueue), "^handover$", "-test.failfast")
	require.Equal(t, []string{"recovers"}, r.promises("broken"), r)
}

// loadsOnce returns a contract test of a cache that reads its keys only at its start. When its watch ends, the cache stops following etcd
// if quits is set, and otherwise watches from the current revision.
func loadsOnce(quits bool) func(*testing.T) {
	return cacheOn(func(p contract.Process) (func() []string, func() error, error) {
		list, err := p.Client.Get(p.Context, "/services/", clientv3.WithPrefix())
		if err != nil {
			return nil, nil, err
		}
		var view contract.View
		for _, kv := range list.Kvs {
			view.Put(string(kv.Key), string(kv.Value))
		}

		go func() {
			for from := list.Header.Revision + 1; p.Context.Err() == nil; from = 0 {
				for response := range p.Client.Watch(p.Context, "/services/", clientv3.WithPrefix(), clientv3.WithRev(from)) {
					flawless.apply(&view, response.Events)
				}
				if quits {
					return
				}
				pause(p.Context, time.Second)
			}
		}()
		return view.Values, nil, nil
	})
}

func TestCompactionTellsQuittingFromSkipping(t *testing.T) {
	testCases(t, map[string]modelCase{
		"a cache that quits after a compaction is said to miss later changes too": {
			loadsOnce(true), "compaction", "compaction", "it misses a later change too",
		},
		"a cache that resumes at the current revision is said to follow later changes": {
			loadsOnce(false), "compaction", "compaction", "it does follow a later change",
		},
	})
}

func TestEndedWatchSparesStart(t *testing.T) {
	if !isChild() {
		testutil.Long(t)
	}
	r := inChild(t, loadsOnce(true), "^stops$")
	require.Equal(t, []string{"recovers"}, r.promises("broken"), r)
}

// exitingCache returns a contract test of a plain cache whose process exits at each event of the type fatal, and when its watch ends.
func exitingCache(fatal mvccpb.Event_EventType) func(*testing.T) {
	return cacheOn(func(p contract.Process) (func() []string, func() error, error) {
		go func() {
			for response := range p.Client.Watch(p.Context, "/services/", clientv3.WithPrefix()) {
				if slices.ContainsFunc(response.Events, func(e *clientv3.Event) bool { return e.Type == fatal }) {
					break
				}
			}
			p.Fail(errors.New("it gives up"))
		}()
		return flawless.cache(p)
	})
}

func TestExitWithoutFaultBreaksAPromise(t *testing.T) {
	failsTwice := func(o contract.Options) func(*testing.T) {
		return func(t *testing.T) {
			starts := 0
			contract.TestCache(t, entry, func(p contract.Process) (func() []string, func() error, error) {
				starts++
				if starts%3 != 0 {
					return nil, nil, errors.New("not yet")
				}
				return flawless.cache(p)
			}, o)
		}
	}
	exitsSoon := func(p *contract.Process) {
		time.AfterFunc(5*time.Second, func() { p.Fail(errors.New("it gives up")) })
	}
	handsOver := func(t *testing.T) {
		contract.TestElection(t, func(p contract.Process) (func() bool, func() error, error) {
			leads, stop, err := flawless.election(p)
			time.AfterFunc(15*time.Second, func() {
				if err == nil && p.Context.Err() == nil && leads() {
					_ = stop()
					p.Fail(errors.New("its term is over"))
				}
			})
			return leads, stop, err
		}, contract.Options{Waive: "stable"})
	}
	testCases(t, map[string]modelCase{
		"a cache whose start fails twice breaks the run's promise if follows is waived": {
			failsTwice(contract.Options{Waive: "follows"}), "steady", "steady", `its process exits without any fault: not yet`,
		},
		"a cache that gives up at a deletion breaks only deletes": {
			exitingCache(mvccpb.DELETE), "follows|deletes|compaction", "deletes",
			`(?s)its process exits without any fault: it gives up.*kept +follows.*kept +compaction.*Known: "deletes"`,
		},
		"a cache whose start fails twice breaks follows": {
			failsTwice(contract.Options{}), "follows", "follows", `(?s)its process exits without any fault: not yet.*Known: "follows"`,
		},
		"a registration that gives up breaks registers": {
			registrationAfter(exitsSoon), "expires", "registers", `its process exits without any fault: it gives up`,
		},
		"a leader that exits at its handover gets a note": {
			handsOver, "one-leader", "", `note +one-leader +without any fault, its process exits`,
		},
	})
	t.Run("a cache that gives up only after a fault breaks nothing", func(t *testing.T) {
		const noEvent = -1
		r := inChild(t, exitingCache(noEvent), "^(follows|stops|compaction)$", "-test.short")
		require.Subset(t, r.promises("kept"), []string{"follows", "compaction"}, r)
		require.NotContains(t, r, "its process exits")
	})
}
