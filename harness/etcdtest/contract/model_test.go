package contract_test

import (
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/concurrency"

	"github.com/stormwatch/stormwatch/harness/etcdtest"
	"github.com/stormwatch/stormwatch/harness/etcdtest/contract"
	"github.com/stormwatch/stormwatch/internal/testutil"
)

func sessionOf(p contract.Process) (*concurrency.Session, error) {
	return concurrency.NewSession(p.Client, concurrency.WithTTL(int(p.TTL.Seconds())), concurrency.WithContext(p.Context))
}

// keyLock is a lock on a single key, which its holder watches. If compare is false, the lock has a race: it reads that the key is absent,
// and then writes the key unconditionally.
func keyLock(compare bool) lockMaker {
	return func(client *clientv3.Client, p contract.Process) contract.LockFunc {
		return func(ctx context.Context) (unlock func() error, lost <-chan struct{}, err error) {
			if held, err := client.Get(ctx, "/lock"); err != nil || held.Count > 0 {
				return nil, nil, errTaken
			}
			session, err := sessionOf(p)
			if err != nil {
				return nil, nil, err
			}
			condition := clientv3.Compare(clientv3.Version("/lock"), ">", -1)
			if compare {
				condition = clientv3.Compare(clientv3.Version("/lock"), "=", 0)
			}
			revision, err := doIf(ctx, client, condition, clientv3.OpPut("/lock", "", clientv3.WithLease(session.Lease())))
			if err != nil {
				return nil, nil, errors.Join(err, session.Close())
			}

			go func() {
				<-client.Watch(session.Ctx(), "/lock", clientv3.WithRev(revision+1))
				session.Orphan()
			}()
			return func() error {
				_, err := client.Delete(ctx, "/lock") // This is a bug: the key may belong to another holder by now.
				return errors.Join(err, session.Close())
			}, session.Done(), nil
		}
	}
}

// trustingLock reports that it has won even if its lease expired while it waited. It does report the loss afterwards.
func trustingLock(_ *clientv3.Client, p contract.Process) contract.LockFunc {
	return func(ctx context.Context) (unlock func() error, lost <-chan struct{}, err error) {
		session, err := sessionOf(p)
		if err != nil {
			return nil, nil, err
		}
		return session.Close, session.Done(), concurrency.NewElection(session, "/lock").Campaign(ctx, "")
	}
}

// pagedCache returns a contract test of a cache that loads 1,000 keys at a time. bug names a deliberate mistake, or is empty for none.
func pagedCache(bug string) func(*testing.T) {
	load := func(ctx context.Context, client *clientv3.Client, view *contract.View) (revision int64, err error) {
		for from := "/services/"; ; {
			page, err := client.Get(ctx, from, clientv3.WithRange("/services0"), clientv3.WithLimit(1000))
			if err != nil {
				return 0, err
			}
			if revision == 0 || bug == "last revision" {
				revision = page.Header.Revision
			}
			for _, kv := range page.Kvs {
				view.Put(string(kv.Key), string(kv.Value))
				from = string(kv.Key) + "\x00"
				if bug == "prefix" {
					from = clientv3.GetPrefixRangeEnd(string(kv.Key))
				}
			}
			if !page.More {
				return revision, nil
			}
		}
	}

	return cacheOn(func(p contract.Process) (func() []string, func() error, error) {
		var view contract.View
		revision, err := load(p.Context, p.Client, &view)
		go func() {
			for response := range p.Client.Watch(p.Context, "/services", clientv3.WithPrefix(), clientv3.WithRev(revision+1)) {
				if bug == "order" {
					slices.SortStableFunc(response.Events, func(a, b *clientv3.Event) int { return int(a.Type - b.Type) })
				}
				if bug != "header" || response.Header.Revision > revision {
					flawless.apply(&view, response.Events)
				}
				revision = response.Header.Revision
			}
		}()
		return view.Values, nil, err
	})
}

func cacheOn(start func(contract.Process) (func() []string, func() error, error)) func(*testing.T) {
	return func(t *testing.T) { contract.TestCache(t, entry, start) }
}

// registrationAfter returns a contract test of a plain registration that first calls step. step may modify the Process.
func registrationAfter(step func(*contract.Process), options ...contract.Options) func(*testing.T) {
	return func(t *testing.T) {
		contract.TestRegistration(t, func(p contract.Process) (func() error, error) {
			step(&p)
			return flawless.registration(p)
		}, options...)
	}
}

func every(interval time.Duration, step func(contract.Process)) func(*contract.Process) {
	return func(p *contract.Process) {
		go func() {
			for pause(p.Context, interval) {
				step(*p)
			}
		}()
	}
}

// awaitVacancy returns a step that polls at the given interval until the key of an earlier instance with the same address is gone.
func awaitVacancy(interval time.Duration) func(*contract.Process) {
	return func(p *contract.Process) {
		for {
			old, err := p.Client.Get(p.Context, "/services/"+p.Addr)
			if err != nil || old.Count == 0 || !pause(p.Context, interval) {
				return
			}
		}
	}
}

// putSideKey writes a key below /metrics/ under a separate lease. That key plays no part in the component's registration or election.
func putSideKey(p contract.Process, ttl time.Duration) {
	p.TTL = ttl
	if session, err := sessionOf(p); err == nil {
		_, _ = p.Client.Put(p.Context, fmt.Sprint("/metrics/", session.Lease()), "", clientv3.WithLease(session.Lease()))
	}
}

func with(kind string, f flaw, o contract.Options) func(*testing.T) {
	return func(t *testing.T) { kinds[kind](f, t, o) }
}

// modelCase is a row for testCases. subject is a contract test, run selects its promises, broken lists those that must be reported as
// broken, and output is a pattern that the output must match.
type modelCase struct {
	subject             func(*testing.T)
	run, broken, output string
}

func testCases(t *testing.T, cases map[string]modelCase) {
	for name, c := range cases {
		t.Run(name, func(t *testing.T) {
			r := inChild(t, c.subject, "^("+c.run+")$", "-test.short")
			require.Equal(t, c.broken, strings.Join(r.promises("broken"), " "), r)
			require.Regexp(t, c.output, r)
			require.Equal(t, c.broken != "", strings.Contains(string(r), "FAIL"), r)
		})
	}
}

func TestModelOfContest(t *testing.T) {
	if !isChild() { // The child process runs with -short, so testutil.Long would skip it.
		testutil.Long(t)
	}
	type wrapper = func(p contract.Process, leads func() bool) func() bool
	election := func(change wrapper, ttl time.Duration, o contract.Options) func(*testing.T) {
		return func(t *testing.T) {
			contract.TestElection(t, func(p contract.Process) (func() bool, func() error, error) {
				p.TTL = ttl
				leads, stop, err := flawless.election(p)
				return change(p, leads), stop, err
			}, o)
		}
	}
	hopeful := func(_ contract.Process, leads func() bool) func() bool {
		began := time.Now()
		return func() bool { return leads() || time.Since(began) < time.Second }
	}
	sticky := func(contract.Process, func() bool) func() bool { return func() bool { return true } }
	sideKeys := func(p contract.Process, leads func() bool) func() bool {
		putSideKey(p, 3*time.Second)
		putSideKey(p, time.Hour)
		return leads
	}
	slowWaiter := lockOn(func(client *clientv3.Client, p contract.Process) contract.LockFunc {
		p.TTL = time.Minute
		return flaw("expired-waiter").lockWith(client, p)
	})

	staleWinner := func(t *testing.T) {
		contract.TestElection(t, func(p contract.Process) (func() bool, func() error, error) {
			_, _, err := trustingLock(p.Client, p)(p.Context)
			return func() bool { return true }, nil, err
		}, contract.Options{Waive: "exclusive"})
	}

	longerLater := func(t *testing.T) {
		contract.TestLock(t, func(p contract.Process) (contract.LockFunc, func() error, error) {
			return func(ctx context.Context) (func() error, <-chan struct{}, error) {
				defer func() { p.TTL = 30 * time.Second }()
				return flawless.lockWith(p.Client, p)(ctx)
			}, nil, nil
		}, contract.Options{TTL: 10 * time.Second})
	}

	forAMinute := func(resigns bool) func(*testing.T) {
		return electionOn(func(client *clientv3.Client, p contract.Process) contract.LockFunc {
			return func(ctx context.Context) (func() error, <-chan struct{}, error) {
				session, _ := sessionOf(p) // The error is ignored, because this run has no fault.
				err := concurrency.NewMutex(session, "/lock").Lock(ctx)
				time.AfterFunc(time.Minute, session.Orphan)
				if resigns {
					return session.Close, session.Done(), err
				}
				return nil, session.Done(), err
			}
		})
	}

	const ttl = 10 * time.Second
	var none contract.Options
	testCases(t, map[string]modelCase{
		"a lock that writes its key without a comparison breaks stable and exclusive": {
			lockOn(keyLock(false)), "stable|exclusive", "stable exclusive", "at the same instant",
		},
		"a lock that writes its key with a comparison keeps stable and exclusive": {
			lockOn(keyLock(true)), "stable|exclusive", "", `kept +stable`,
		},
		"an unlock that deletes the key of the successor breaks stable": {
			lockOn(keyLock(true)), "takeover", "stable", "a run of takeover shows otherwise",
		},
		"a lock that is won with an expired lease breaks expired-waiter": {
			lockOn(trustingLock), "expired-waiter", "expired-waiter", "had expired before its last request",
		},
		"a leader that never gets a new lease breaks lost-lease": {
			staleWinner, "lost-lease", "lost-lease", "no instance had got a new lease",
		},
		"a lock that triples its TTL after the first call breaks takeover": {longerLater, "lost-lease", "takeover", "more than twice"},
		"a leader that resigns after a minute only gets a note":            {forAMinute(true), "stable", "", `note +stable`},
		"a leader that stops renewing after a minute without resigning breaks stable": {
			forAMinute(false), "stable", "stable", "for only 1m0s",
		},
		"an instance that claims to lead during its first second breaks exclusive": {
			election(hopeful, ttl, none), "exclusive", "exclusive", "for more than 250ms",
		},
		"a leader that breaks stable can still keep takeover": {with("election", "stable", none), "takeover", "stable", `kept +takeover`},
		"a waiver of stable also applies in the runs of takeover": {
			with("election", "stable", contract.Options{Waive: "stable"}), "takeover", "", `kept +takeover`,
		},
		"a lock holder that ends its term after a fixed time only gets a note": {
			with("lock", "stable", none), "stable", "", `note +stable +the holder ends its term`,
		},
		"an instance that still claims to lead after its stop gets a note": {
			election(sticky, ttl, contract.Options{Waive: "exclusive"}), "stops", "", `note +stops +leads is still`,
		},
		"a waiter with a lease of a minute is still caught winning after its expiry": {
			slowWaiter, "expired-waiter", "expired-waiter", `note +takeover +its lease lasts 1m0s`,
		},
		"the note on the TTL ignores the leases of unrelated keys": {
			election(sideKeys, 2*ttl, contract.Options{TTL: ttl}), "takeover", "", "its lease lasts 20s",
		},
		"a leader with three times the configured TTL breaks takeover": {
			election(sideKeys, 3*ttl, contract.Options{TTL: ttl}), "takeover", "takeover", "more than twice",
		},
	})
}

func TestModelOfRegistration(t *testing.T) {
	if !isChild() { // The child process runs with -short, so testutil.Long would skip it.
		testutil.Long(t)
	}
	rewrites := every(time.Minute, func(p contract.Process) {
		if old, err := p.Client.Delete(p.Context, "/services/"+p.Addr, clientv3.WithPrevKV()); err == nil && old.Deleted > 0 {
			_, _ = p.Client.Put(p.Context, "/services/"+p.Addr, "", clientv3.WithLease(clientv3.LeaseID(old.PrevKvs[0].Lease)))
		}
	})
	lingers := func(t *testing.T) {
		contract.TestRegistration(t, func(p contract.Process) (func() error, error) {
			stop, err := flawless.registration(p)
			return func() error {
				time.AfterFunc(30*time.Second, func() { _ = stop() })
				return nil
			}, err
		})
	}
	givesUpWithSeveral := func(t *testing.T) {
		contract.TestRegistration(t, func(p contract.Process) (func() error, error) {
			if len(p.Endpoints) > 1 {
				return flaw("lost-lease").registration(p)
			}
			return flawless.registration(p)
		})
	}
	keepsOnlySideKey := func(t *testing.T) {
		contract.TestRegistration(t, func(p contract.Process) (func() error, error) {
			every(time.Minute, func(p contract.Process) { putSideKey(p, p.TTL) })(&p)
			return flaw("lost-lease").registration(p)
		})
	}
	watches := every(5*time.Minute, func(p contract.Process) { p.Client.Watch(p.Context, "/config") })
	leases := every(time.Minute, func(p contract.Process) { putSideKey(p, p.TTL) })
	encodes := func(p *contract.Process) {
		_, _ = p.Client.Put(p.Context, "/starting/"+p.Addr, "")
		pause(p.Context, 300*time.Millisecond)
		_, _ = p.Client.Delete(p.Context, "/starting/"+p.Addr)
		p.Addr = hex.EncodeToString([]byte(p.Addr))
	}
	ramp := func(p *contract.Process) {
		for n := range time.Duration(8) {
			time.AfterFunc(n*p.TTL, func() { putSideKey(*p, p.TTL) })
		}
	}
	var first sync.Once
	panicsOnce := func(*contract.Process) { first.Do(func() { panic("at first") }) }
	triples := func(p *contract.Process) { p.TTL *= 3 }
	isolated := contract.Options{Chaos: etcdtest.Options{Isolate: true}}

	testCases(t, map[string]modelCase{
		"a key that is deleted and at once rewritten breaks registers": {
			registrationAfter(rewrites), "registers", "registers", "is gone after",
		},
		"a successor that checks every 30 s for the old key breaks predecessor": {
			registrationAfter(awaitVacancy(30 * time.Second)), "predecessor", "predecessor", "has not written its own",
		},
		"a successor that checks every 9 s for the old key keeps predecessor": {
			registrationAfter(awaitVacancy(9 * time.Second)), "predecessor", "", `kept +predecessor`,
		},
		"a key that is still renewed for 30 s after the stop breaks stops": {lingers, "stops", "stops", "is in etcd 20s after"},
		"giving up a lost lease only with several endpoints still breaks lost-lease": {
			givesUpWithSeveral, "lost-lease", "lost-lease", "no key or value has",
		},
		"opening another watch every 5 minutes breaks no-leaks": {
			registrationAfter(watches), "no-leaks", "no-leaks", "the watches of client 1 pile up",
		},
		"renewing another lease every minute breaks no-leaks": {
			registrationAfter(leases), "no-leaks", "no-leaks", "the leases of client 1 pile up",
		},
		"a key with a hex-encoded address only gets a note": {
			registrationAfter(encodes, isolated), "neighbours|expires|lost-lease", "", `note +registers`,
		},
		"adding eight leases one by one after the start keeps registers": {registrationAfter(ramp), "registers", "", `kept +registers`},
		"a panic in the very first start breaks registers": {
			registrationAfter(panicsOnce), "registers", "registers", "it panics: at first",
		},
		"writing only unrelated keys after a lost lease breaks lost-lease": {
			keepsOnlySideKey, "lost-lease", "lost-lease", "no key or value has",
		},
		"a lease of 30 s only gets a note if no TTL is configured": {
			registrationAfter(triples), "expires", "", `note +expires +its lease lasts 30s`,
		},
		"a lease with three times the configured TTL breaks expires": {
			registrationAfter(triples, contract.Options{TTL: 5 * time.Second}), "expires", "expires", "twice",
		},
	})
}

func TestModelOfCache(t *testing.T) {
	if !isChild() { // The child process runs with -short, so testutil.Long would skip it.
		testutil.Long(t)
	}
	lockedRead := cacheOn(func(p contract.Process) (func() []string, func() error, error) {
		var mu sync.Mutex
		time.AfterFunc(5*time.Minute, func() {
			mu.Lock()
			defer mu.Unlock()
			_, _ = do(p.Context, p.Client, clientv3.OpGet("/config"))
		})
		values, stop, err := flawless.cache(p)
		return func() []string {
			mu.Lock()
			defer mu.Unlock()
			return values()
		}, stop, err
	})

	var none contract.Options
	const rest = "follows|deletes|bursts|compaction"
	testCases(t, map[string]modelCase{
		"a cache that empties itself before a reload breaks steady and keeps compaction": {
			with("cache", "steady", none), "compaction", "steady", `kept +compaction`,
		},
		"a cache that ignores changed values breaks only follows": {
			with("cache", "follows", none), rest, "follows", `(?s)kept +deletes.*kept +compaction`,
		},
		"a cache that ignores changed values passes if follows is waived": {
			with("cache", "follows", contract.Options{Waive: "follows"}), rest, "", `kept +bursts`,
		},
		"a cache that holds its mutex during a read keeps long-outage": {lockedRead, "long-outage", "", `kept +long-outage`},
	})
}

func TestModelOfPagedCache(t *testing.T) {
	if !isChild() { // The child process runs with -short, so testutil.Long would skip it.
		testutil.Long(t)
	}
	testCases(t, map[string]modelCase{
		"correct paging keeps bursts and gets a note for watching too wide a prefix": {
			pagedCache(""), "bursts", "", `note +follows +it also takes in "/services2/x"`,
		},
		"watching from the revision of the last page breaks bursts": {
			pagedCache("last revision"), "bursts", "bursts", "changes keys of the first page",
		},
		"skipping keys that begin with the last key of a page breaks bursts": {
			pagedCache("prefix"), "bursts", "bursts", `it lacks the current value of "/services/n34`,
		},
		"applying the puts of a response before its deletions breaks bursts": {
			pagedCache("order"), "bursts", "bursts", `it lacks the current value of "/services/b"`,
		},
		"dropping a response whose header revision is not new breaks bursts": {pagedCache("header"), "bursts", "bursts", "and 999 more"},
	})
}

func TestOutageOutlastsTheLease(t *testing.T) {
	r := inChild(t, func(t *testing.T) {
		contract.TestRegistration(t, func(p contract.Process) (func() error, error) {
			p.TTL = 2 * time.Minute
			return flaw("lost-lease").registration(p)
		})
	}, "^recovers$/^cut-off@LeaseKeepAlive$", "-test.failfast")
	require.Regexp(t, `130\.\d+s +client 1 +the fault ends`, r)
}
