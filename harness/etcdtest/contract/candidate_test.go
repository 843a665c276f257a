package contract_test

import (
	"context"
	"errors"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/concurrency"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/bench"
	"github.com/stormwatch/stormwatch/harness/bound"
	"github.com/stormwatch/stormwatch/harness/embedded"
	"github.com/stormwatch/stormwatch/harness/etcdtest/contract"
	"github.com/stormwatch/stormwatch/harness/fault"
	"github.com/stormwatch/stormwatch/harness/record"
	"github.com/stormwatch/stormwatch/harness/schedule"
	"github.com/stormwatch/stormwatch/harness/virtual"
	"github.com/stormwatch/stormwatch/internal/testutil"
)

type cacheAdapter = func(contract.Process) (values func() []string, stop func() error, err error)

func nameInKey(name, addr string) (key, value string) { return "/peers/" + name, addr }

func hostInKey(_, addr string) (key, value string) {
	host, _, _ := strings.Cut(addr, ":")
	return "/peers/" + host, addr
}

// crashOnly returns a cache of the keys below /peers/ that exits at any error. At its start, it sleeps for pause after loading each key.
func crashOnly(pause time.Duration) cacheAdapter {
	return func(p contract.Process) (func() []string, func() error, error) {
		list, err := p.Client.Get(p.Context, "/peers/", clientv3.WithPrefix())
		if err != nil {
			return nil, nil, err
		}

		var view contract.View
		go func() {
			for _, kv := range list.Kvs {
				view.Put(string(kv.Key), string(kv.Value))
				time.Sleep(pause)
			}
			for change := range p.Client.Watch(p.Context, "/peers/", clientv3.WithPrefix(), clientv3.WithRev(list.Header.Revision+1)) {
				for _, e := range change.Events {
					view.Put(string(e.Kv.Key), string(e.Kv.Value))
				}
			}
			p.Fail(errors.New("the watch has ended"))
		}()
		return view.Values, nil, nil
	}
}

// leaseKeeper is a registration that exits when its lease is lost. Its goroutines end only when stop is called, so each exit leaves some
// behind.
func leaseKeeper(p contract.Process) (stop func() error, err error) {
	lease, err := p.Client.Grant(p.Context, int64(p.TTL.Seconds()))
	if err != nil {
		return nil, err
	}
	if _, err := p.Client.Put(p.Context, "/own/"+p.Addr, p.Addr, clientv3.WithLease(lease.ID)); err != nil {
		return nil, err
	}

	ctx, cancel := context.WithCancel(context.Background())
	renewals, err := p.Client.KeepAlive(ctx, lease.ID)
	go func() {
		for range renewals {
		}
		p.Fail(errors.New("the lease is gone"))
		<-ctx.Done()
	}()
	return func() error {
		cancel()
		_, err := p.Client.Revoke(p.Context, lease.ID)
		return err
	}, err
}

// before returns an adapter that calls f and then start. f gets the number of the process, counting from 1.
func before(start cacheAdapter, f func(p contract.Process, number int64)) cacheAdapter {
	var started atomic.Int64
	return func(p contract.Process) (func() []string, func() error, error) {
		f(p, started.Add(1))
		return start(p)
	}
}

func runCandidate(t *testing.T, c harness.Candidate, body func(w *harness.World, alpha *harness.Cluster)) *harness.Result {
	t.Helper()
	testutil.SkipIfShort(t)
	s := harness.Scenario{Name: "test", Clusters: []harness.Spec{{Name: "alpha", Members: 3}}, Body: func(w *harness.World) {
		w.StartManager(harness.WatchOn(w.Cluster("alpha").Leader()))
		body(w, w.Cluster("alpha"))
	}}
	return harness.Execute(t.Context(), virtual.New(t, 1), s, c, harness.Options{Seed: 1})
}

func stayCalm(w *harness.World, _ *harness.Cluster) { w.Sleep(20 * time.Second) }

func missCompaction(w *harness.World, alpha *harness.Cluster) {
	var away []*harness.Injection
	for _, m := range alpha.Members() {
		away = append(away, w.Inject(fault.Reset(m)))
	}
	w.Sleep(3 * time.Second)
	w.Inject(fault.Compact(alpha))
	for _, reset := range away {
		reset.Heal()
	}
	w.Sleep(20 * time.Second)
}

func requireRestart(t *testing.T, r *harness.Result) {
	t.Helper()
	require.Equal(t, record.Passed, r.Outcome, r.String())
	require.Contains(t, r.Record.Transcript(record.TranscriptOptions{}), "has exited, and is restarted after 1s")
}

func requireFailure(t *testing.T, r *harness.Result, texts ...string) {
	t.Helper()
	require.Equal(t, record.Failed, r.Outcome, r.String())
	for _, text := range texts {
		require.Contains(t, r.String(), text)
	}
}

func TestCandidatePassesWithAnyEncoding(t *testing.T) {
	for name, entry := range map[string]func(name, addr string) (key, value string){
		"passes if the key holds the name of the instance": nameInKey,
		"passes if the key holds the address and the value is JSON": func(_, addr string) (key, value string) {
			return "/peers/" + addr, `{"url": "grpc://` + addr + `"}`
		},
		"passes if the key holds only the host": hostInKey,
		"passes if all addresses are written to one key": func(_, addr string) (key, value string) {
			return "/peers/leader", addr
		},
	} {
		t.Run(name, func(t *testing.T) {
			requireRestart(t, runCandidate(t, contract.NewCache("c", entry, crashOnly(0)), missCompaction))
		})
	}
}

func TestSuccessorNeedNotContinueTheView(t *testing.T) {
	slowToLoad := crashOnly(200 * time.Millisecond)
	requireRestart(t, runCandidate(t, contract.NewCache("c", nameInKey, slowToLoad), missCompaction))
}

func TestExitedProcessLeavesNoLeak(t *testing.T) {
	r := runCandidate(t, contract.NewRegistration("c", leaseKeeper), func(w *harness.World, alpha *harness.Cluster) {
		w.Inject(fault.LoseLease(alpha))
		w.Sleep(20 * time.Second)
	})
	requireRestart(t, r)
}

func TestPassSaysHowOftenTheClientExited(t *testing.T) {
	losesLeases := func(count int) string {
		r := runCandidate(t, contract.NewRegistration("c", leaseKeeper), func(w *harness.World, alpha *harness.Cluster) {
			for range count {
				w.Inject(fault.LoseLease(alpha))
				w.Sleep(20 * time.Second)
			}
		})
		require.Equal(t, record.Passed, r.Outcome, r.String())
		return r.String()
	}

	require.NotContains(t, losesLeases(0), "exited")
	require.Contains(t, losesLeases(2), "the client exited and was restarted 2 times")
}

func TestBlockedStartIsNoIgnoredUpdate(t *testing.T) {
	blocks := before(crashOnly(0), func(p contract.Process, number int64) {
		if number > 1 {
			_, _ = p.Client.Get(p.Context, "/peers/", clientv3.WithPrefix())
			<-p.Context.Done()
		}
	})
	r := runCandidate(t, contract.NewCache("c", nameInKey, blocks), missCompaction)
	requireFailure(t, r, "its process had exited, or was still starting")
	require.NotContains(t, r.String(), "was not shown")
}

func TestGivingUpWithoutFaultIsACrash(t *testing.T) {
	givesUp := before(crashOnly(0), func(p contract.Process, _ int64) {
		time.AfterFunc(10*time.Second, func() { p.Fail(errors.New("bored")) })
	})
	requireFailure(t, runCandidate(t, contract.NewCache("c", nameInKey, givesUp), stayCalm), "no crash", "no fault explains it: bored")
}

func TestStopThatBlocksIsAHungClose(t *testing.T) {
	blocks := contract.NewCache("c", nameInKey, func(p contract.Process) (func() []string, func() error, error) {
		values, _, err := crashOnly(0)(p)
		return values, func() error { <-p.Client.Ctx().Done(); return nil }, err
	})
	for name, body := range map[string]func(*harness.World, *harness.Cluster){
		"a stop that blocks at the end of the run is a hung close":             stayCalm,
		"a stop that blocks when a reload removes the cluster is a hung close": func(w *harness.World, _ *harness.Cluster) { w.Manage() },
	} {
		t.Run(name, func(t *testing.T) {
			r := runCandidate(t, blocks, body)
			requireFailure(t, r, "candidate_test.go")
			require.Equal(t, "hung close", r.Failed()[0].Rule)
		})
	}
}

// The client loses its registration key for good, and revokes the lost lease. A revocation normally shows that a client gave a key up on
// purpose. The run must still fail, although the client keeps writing an election key under new leases.
func TestElectionDoesNotReplaceARegistration(t *testing.T) {
	hold := func(p contract.Process, key string) {
		if session, err := concurrency.NewSession(p.Client, concurrency.WithTTL(5), concurrency.WithContext(p.Context)); err == nil {
			_, _ = p.Client.Put(p.Context, key, "", clientv3.WithLease(session.Lease())) // None of this test's faults makes the put fail.
			<-session.Done()
			_, _ = p.Client.Revoke(p.Context, session.Lease()) // The error is ignored, because the lease has already expired.
		}
	}
	c := contract.NewRegistration("c", func(p contract.Process) (func() error, error) {
		go hold(p, "/own/"+p.Addr)
		go func() {
			for ; p.Context.Err() == nil; time.Sleep(100 * time.Millisecond) {
				hold(p, "/election")
			}
		}()
		return nil, nil
	})

	requireFailure(t, runCandidate(t, c, func(w *harness.World, alpha *harness.Cluster) {
		w.Sleep(5 * time.Second)
		away := w.Inject(fault.BlackholeManager(alpha, 1))
		w.Sleep(15 * time.Second)
		away.Heal()
		w.Sleep(time.Minute)
	}), "own key /own/")
}

func TestLeaseTTLRequiresAKey(t *testing.T) {
	c := contract.NewCache("c", nameInKey, crashOnly(0))
	c.Timing = func(harness.ManagerTiming) harness.ManagerTiming {
		return harness.ManagerTiming{LeaseTTL: 5 * time.Second}
	}
	requireFailure(t, runCandidate(t, c, stayCalm), "<any key with a lease>")
}

// Events are delayed by exactly the steady-state limit, so the run would fail if sampling the view added any staleness.
func TestSamplingAddsNoStaleness(t *testing.T) {
	r := runCandidate(t, contract.NewCache("c", nameInKey, crashOnly(0)), func(w *harness.World, alpha *harness.Cluster) {
		w.Inject(fault.DelayWatch(alpha.Leader(), w.Bounds().SteadyStateLimit()))
		w.Sleep(30 * time.Second)
	})
	require.Equal(t, record.Passed, r.Outcome, r.String())
}

func TestLongLeaseIsNoMissingKey(t *testing.T) {
	neverRenews := contract.NewRegistration("c", func(p contract.Process) (func() error, error) {
		lease, err := p.Client.Grant(p.Context, 3600)
		if err != nil {
			return nil, err
		}
		_, err = p.Client.Put(p.Context, "/own/"+p.Addr, p.Addr, clientv3.WithLease(lease.ID))
		return func() error { _, err := p.Client.Revoke(p.Context, lease.ID); return err }, err
	})
	r := runCandidate(t, neverRenews, stayCalm)
	require.Equal(t, record.Passed, r.Outcome, r.String())
}

func TestSymptomNamesAMistakeOfTheAdapter(t *testing.T) {
	withoutPorts := func(p contract.Process) (func() []string, func() error, error) {
		_, stop, err := crashOnly(0)(p)
		return func() []string { return []string{"10.0.9.1"} }, stop, err
	}
	neverStarts := func(contract.Process) (func() []string, func() error, error) {
		return nil, nil, errors.New("bad config")
	}
	otherPrefix := func(name, addr string) (key, value string) { return "/other/" + name, addr }

	for symptom, c := range map[string]harness.Candidate{
		"must have the whole host:port":             contract.NewCache("c", nameInKey, withoutPorts),
		"Its start has never succeeded: bad config": contract.NewCache("c", nameInKey, neverStarts),
		"It follows /peers/*, but entry gives":      contract.NewCache("c", otherPrefix, crashOnly(0)),
	} {
		r := runCandidate(t, c, stayCalm)
		requireFailure(t, r)
		require.Contains(t, r.Failed()[0].Symptom, symptom)
	}
}

// The cache has a bug: when it reloads after its watch has ended, it keeps the keys that were deleted in the meantime.
func TestTrialFindsADeletionThatWasMissed(t *testing.T) {
	testutil.Long(t)
	merges := func(p contract.Process) (func() []string, func() error, error) {
		var view contract.View
		go func() {
			for ; p.Context.Err() == nil; time.Sleep(time.Second) {
				list, err := p.Client.Get(p.Context, "/peers/", clientv3.WithPrefix())
				if err != nil {
					continue
				}
				for _, kv := range list.Kvs {
					view.Put(string(kv.Key), string(kv.Value))
				}
				for change := range p.Client.Watch(p.Context, "/peers/", clientv3.WithPrefix(), clientv3.WithRev(list.Header.Revision+1)) {
					for _, e := range change.Events {
						view.Put(string(e.Kv.Key), string(e.Kv.Value))
					}
				}
			}
		}()
		return view.Values, nil, nil
	}
	addrInKey := func(_, addr string) (key, value string) { return "/peers/" + addr, addr }
	trial, err := schedule.Parse("cluster alpha 3; trial running; CompactWatch(alpha, 1, Watch:/peers/*)")
	require.NoError(t, err)

	c := contract.NewCache("c", addrInKey, merges)
	requireFailure(t, harness.Execute(t.Context(), virtual.New(t, 1), trial.Scenario("t"), c, harness.Options{Seed: 1}))
}

func TestCandidateRejectsMissingArguments(t *testing.T) {
	requireFailure(t, runCandidate(t, contract.NewCache("c", nil, crashOnly(0)), stayCalm), "entry is nil")
	requireFailure(t, runCandidate(t, contract.NewCache("c", nameInKey, nil), stayCalm), "start is nil")
	requireFailure(t, runCandidate(t, contract.NewRegistration("c", nil), stayCalm), "start is nil")
}

func TestBenchHasNoViewOfARegistration(t *testing.T) {
	testutil.SkipIfShort(t)
	all := bench.Cases()
	for _, c := range []bench.Case{all[0], all[len(all)-1]} { // The last benchmark case uses a different scenario from the others.
		m := bench.Measure(t.Context(), virtual.New(t, 2), c, contract.NewRegistration("c", leaseKeeper), bench.Options{Seed: 2})
		require.Contains(t, m.Failure, "no view to measure", c.Name)
	}
}

func TestFixedIntervalsGetProductionTiming(t *testing.T) {
	for _, c := range []harness.Candidate{
		contract.NewCache("cache", nameInKey, crashOnly(0)),
		contract.NewRegistration("registration", leaseKeeper),
		harness.NewClient("client", nil),
	} {
		require.Equal(t, bound.Outside(), c.TimingOn(embedded.Engine{}), c.Name)
		require.Equal(t, bound.Production(), c.TimingOn(virtual.New(t, 1)), c.Name)
	}
	require.Equal(t, bound.Compressed(), harness.NewCandidate("other", nil).TimingOn(embedded.Engine{}))
}

func TestRunMayReplaceProductionTiming(t *testing.T) {
	testutil.Long(t)
	c := contract.NewCache("c", nameInKey, crashOnly(0))
	c.Timing = func(suggested harness.ManagerTiming) harness.ManagerTiming {
		return harness.ManagerTiming{Poll: 2 * suggested.BackoffCap}
	}
	s := harness.Scenario{Name: "test", Clusters: []harness.Spec{{Name: "alpha", Members: 1}}, Body: func(*harness.World) {}}

	compressed := bound.Compressed()
	for want, set := range map[bound.Timing]*bound.Timing{bound.Outside(): nil, compressed: &compressed} {
		r := harness.Execute(t.Context(), embedded.Engine{}, s, c, harness.Options{Timing: set})
		require.Equal(t, want.Election, r.Record.Timing.Election)
		require.Equal(t, 2*want.BackoffCap, r.Record.Timing.Poll)
	}
}

func TestOldValuesDifferFromIgnoredUpdates(t *testing.T) {
	for want, apply := range map[string]func(*contract.View, *clientv3.Event){
		"old-values-kept": func(view *contract.View, e *clientv3.Event) { view.Put(string(e.Kv.Value), string(e.Kv.Value)) },
		"ignored-update": func(view *contract.View, e *clientv3.Event) {
			if e.IsCreate() {
				view.Put(string(e.Kv.Key), string(e.Kv.Value))
			}
		},
	} {
		start := func(p contract.Process) (func() []string, func() error, error) {
			var view contract.View
			go func() {
				for change := range p.Client.Watch(p.Context, "/peers/", clientv3.WithPrefix(), clientv3.WithRev(1)) {
					for _, e := range change.Events {
						apply(&view, e)
					}
				}
			}()
			return view.Values, nil, nil
		}

		r := runCandidate(t, contract.NewCache("mine", nameInKey, start), stayCalm)
		requireFailure(t, r, want+": ")
	}
}

func TestClientFollowsShorterKeepAlive(t *testing.T) {
	for declared, want := range map[time.Duration]time.Duration{
		5 * time.Second:  13 * time.Second, // gRPC pings at most every 10 s, so the default of 13 s stays.
		11 * time.Second: 11 * time.Second,
		time.Minute:      13 * time.Second,
	} {
		t.Run(declared.String(), func(t *testing.T) {
			var got atomic.Int64
			c := contract.NewCache("c", nameInKey, before(crashOnly(0), func(p contract.Process, _ int64) {
				got.Store(int64(p.Config.DialKeepAliveTime + p.Config.DialKeepAliveTimeout))
			}))
			c.Timing = func(harness.ManagerTiming) harness.ManagerTiming { return harness.ManagerTiming{KeepAlive: declared} }
			runCandidate(t, c, stayCalm)
			require.Equal(t, want, time.Duration(got.Load()))
		})
	}
}
