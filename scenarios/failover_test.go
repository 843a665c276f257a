package scenarios_test

import (
	"context"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/stormwatch/stormwatch/fakes/services"
	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/bench"
	"github.com/stormwatch/stormwatch/harness/virtual"
	"github.com/stormwatch/stormwatch/internal/testutil"
	"github.com/stormwatch/stormwatch/scenarios"
)

// BenchmarkFailover measures the same recovery times as the bench command, because it uses the same code and the same seeds, starting at 1.
// -benchtime 100x runs each case a hundred times. All figures are in virtual time, and ns/op is the mean recovery time. A run that never
// recovers fails the benchmark.
func BenchmarkFailover(b *testing.B) {
	for _, c := range bench.Cases() {
		b.Run("case="+c.Name+"/manager=reference", func(b *testing.B) {
			s := bench.Series{Case: c}
			for n := range b.N {
				s.Measured = append(s.Measured, failover(c, "reference", uint64(n)+1))
			}
			sum := s.Summary()
			require.Zero(b, sum.Broken+sum.Never, "%+v", s.Measured)
			reportRecoveries(b, sum.Took)
		})
	}
}

func reportRecoveries(b *testing.B, all bench.Durations) {
	var total time.Duration
	for _, took := range all {
		total += took
	}
	b.ReportMetric(float64(total)/float64(len(all)), "ns/op")

	quantiles := map[string]float64{"min-s": 0, "median-s": 0.5, "max-s": 1}
	if len(all) >= 100 {
		quantiles["p99-s"] = 0.99
	}
	for unit, share := range quantiles {
		took, _ := all.Quantile(share)
		b.ReportMetric(took.Seconds(), unit)
	}
}

// failover runs one benchmark case with the named built-in manager and one seed, and returns the measurement.
func failover(c bench.Case, manager string, seed uint64) (m bench.Measurement) {
	all := scenarios.Managers()
	i := slices.IndexFunc(all, func(c harness.Candidate) bool { return c.Name == manager })
	bench.InTest(c.Name, func(t *testing.T) {
		m = bench.Measure(t.Context(), virtual.New(t, seed), c, all[i], bench.Options{Seed: seed})
	})
	return m
}

func TestFailoverBenchmarkMeasuresEveryCase(t *testing.T) {
	testutil.Long(t)
	if testutil.Delegated(t) {
		return
	}
	for _, c := range bench.Cases() {
		m := failover(c, "reference", 1)
		require.Empty(t, m.Failure)
		require.Positive(t, m.Took)
		require.LessOrEqual(t, m.Took, m.Bound)
	}
}

func TestBenchDistinguishesCappedBackoff(t *testing.T) {
	testutil.Long(t)
	if testutil.Delegated(t) {
		return
	}
	cases := bench.Cases()
	outage := cases[slices.IndexFunc(cases, func(c bench.Case) bool { return c.Name == "long-outage" })]
	isEverLate := func(manager string, seeds uint64) bool {
		for seed := range seeds {
			m := failover(outage, manager, seed)
			require.Positive(t, m.Took, m.Failure)
			if m.Took > m.Bound {
				return true
			}
		}
		return false
	}

	require.False(t, isEverLate("sound", 3))
	// With some seeds, gRPC happens to dial just after the outage despite its long backoff, so try up to 20 seeds.
	require.True(t, isEverLate("grpc-default-backoff", 20))
	require.True(t, isEverLate("naive", 20), "it declares no cap, and so gets the default")
}

func TestBenchShowsTheBackoffOfTheUsersOwnSettings(t *testing.T) {
	testutil.Long(t)
	if testutil.Delegated(t) {
		return
	}

	outage := bench.Case{Name: "long-outage", Fault: "Reset(alpha/leader)"}
	c := defaultClient()
	recommended := bench.Run(t.Context(), virtual.New(t, 1), outage, c, bench.Options{Seed: 1})
	require.LessOrEqual(t, recommended.Recovery, recommended.Bound, recommended)

	c.Client = clientv3Defaults
	own := bench.Run(t.Context(), virtual.New(t, 1), outage, c, bench.Options{Seed: 1})
	require.Greater(t, own.Recovery, recommended.Bound, own)
}

func TestBenchDistinguishesStallingFromStuck(t *testing.T) {
	testutil.Long(t)
	if testutil.Delegated(t) {
		return
	}
	share := func(m bench.Measurement) float64 { return float64(m.Stalled) / float64(m.Length) }

	stuck := failover(bench.Case{Name: "hung", Fault: "HangDisk(alpha/leader)"}, "naive", 1)
	require.Negative(t, stuck.Took)
	require.InDelta(t, 0.97, share(stuck), 0.03)
	require.Greater(t, stuck.Stale, stuck.Stalled)

	// With the slow disk, events arrive in batches 3 s apart. A view may be 2 s old, so this view is stalled for about a third of the time.
	stalling := failover(bench.Case{Name: "slow", Fault: "SlowDisk(alpha/leader, 3s)"}, "naive", 1)
	require.Negative(t, stalling.Took)
	require.InDelta(t, 0.3, share(stalling), 0.1)
	require.Less(t, stalling.Stale, stalling.Bound)
}

func TestViewWithoutAnOldFactNeverRecovers(t *testing.T) {
	if testutil.Delegated(t) {
		return
	}

	follow := func(ctx context.Context, client *clientv3.Client, publish func(harness.View)) error {
		began := time.Now()
		return watcher{}.follow(ctx, client, func(v harness.View) {
			if time.Since(began) > 5*time.Second {
				// The workload never writes this key again, so the view lacks it for good.
				delete(v.Facts, harness.Subject{Kind: services.Instance, Name: "orders/2"})
			}
			publish(v)
		})
	}
	c := harness.NewCandidate("forgetful", harness.Mirror{Follow: follow}.New, services.Workload())

	m := bench.Measure(t.Context(), virtual.New(t, 2), bench.Case{Name: "own", Fault: "Reset(alpha/leader)"}, c, bench.Options{Seed: 2})
	require.Negative(t, m.Took, "%+v", m)
	require.Greater(t, m.Stale, time.Minute)
}

// prefixWatcher returns a plain client that watches one prefix of the services workload. The client publishes no view, so the harness
// judges it by its etcd traffic.
func prefixWatcher(prefix string) harness.Candidate {
	watch := func(ctx context.Context, client *clientv3.Client) error {
		list, err := client.Get(ctx, prefix, clientv3.WithPrefix())
		if err != nil {
			return err
		}
		for range client.Watch(ctx, prefix, clientv3.WithPrefix(), clientv3.WithRev(list.Header.Revision+1)) {
		}
		return nil
	}
	c := harness.NewClient("one-prefix", watch, services.Workload())
	c.Client = harness.RecommendedSettings
	return c
}

// rareKeys is a prefix whose only key changes every five seconds. The workload updates other keys twice a second.
const rareKeys = "/services/billing/"

var halfOpen = bench.Case{Name: "half-open", Fault: "HalfOpen(alpha/leader)"}

// inSeeds calls test with a new engine for each of the seeds 2 to 7.
func inSeeds(t *testing.T, test func(t *testing.T, e harness.Engine, o bench.Options)) {
	for seed := uint64(2); seed <= 7; seed++ {
		t.Run(strconv.FormatUint(seed, 10), func(t *testing.T) {
			if testutil.Delegated(t) {
				return
			}
			test(t, virtual.New(t, seed), bench.Options{Seed: seed})
		})
	}
}

func TestUpdatesOfOtherKeysProveNoRecovery(t *testing.T) {
	inSeeds(t, func(t *testing.T, e harness.Engine, o bench.Options) {
		m := bench.Measure(t.Context(), e, bench.Cases()[0], prefixWatcher(rareKeys), o)
		require.Empty(t, m.Failure)
		require.Negative(t, m.Took, "its watch is on the hung leader")
	})
}

// After the fault, each of these clients still gets some data through a read, but its watch on rareKeys is dead. The benchmark must not
// take such a read for a recovery.
func TestDeadWatchOnRareKeysNeverRecovers(t *testing.T) {
	clients := map[string]func(context.Context, *clientv3.Client) error{
		"does not recover by reading the watched keys once more": func(ctx context.Context, client *clientv3.Client) error {
			go drain(client.Watch(ctx, rareKeys, clientv3.WithPrefix()))
			drain(client.Watch(clientv3.WithRequireLeader(ctx), "/other"))
			time.Sleep(3 * time.Second)
			for ctx.Err() == nil && read(ctx, client, rareKeys) != nil {
			}
			<-ctx.Done()
			return nil
		},
		"does not recover by polling other keys": func(ctx context.Context, client *clientv3.Client) error {
			go drain(client.Watch(ctx, rareKeys, clientv3.WithPrefix()))
			for ctx.Err() == nil {
				_ = read(ctx, client, "/services/orders/")
				time.Sleep(300 * time.Millisecond)
			}
			return nil
		},
	}

	isolated := bench.Case{Name: "isolated", Fault: "Isolate(alpha/leader)"}
	for name, run := range clients {
		t.Run(name, func(t *testing.T) {
			inSeeds(t, func(t *testing.T, e harness.Engine, o bench.Options) {
				m := bench.Measure(t.Context(), e, isolated, harness.NewClient("dead-watch", run, services.Workload()), o)
				require.Empty(t, m.Failure)
				require.Negative(t, m.Took)
			})
		})
	}
}

func drain(watch clientv3.WatchChan) {
	for range watch {
	}
}

func read(ctx context.Context, client *clientv3.Client, prefix string) error {
	ctx, cancel := context.WithTimeout(ctx, 300*time.Millisecond)
	defer cancel()
	_, err := client.Get(ctx, prefix, clientv3.WithPrefix())
	return err
}

// The manager br closes the half-open connection after 13 s, when its keepalive times out. Closing the connection also ends the fault, and
// the benchmark must still measure the recovery.
func TestBenchMeasuresAFaultThatEndsItself(t *testing.T) {
	all := scenarios.Managers()
	br := all[slices.IndexFunc(all, func(c harness.Candidate) bool { return c.Name == "br" })]
	inSeeds(t, func(t *testing.T, e harness.Engine, o bench.Options) {
		m := bench.Measure(t.Context(), e, halfOpen, br, o)
		require.InDelta(t, 13, m.Took.Seconds(), 1, m.Failure)
	})
}

// A client that needs all members at its start cannot be started on the leader alone, so the harness moves it there with extra faults. The
// benchmark must measure from the fault of its case, and not from those extra faults.
func TestBenchMeasuresFromItsOwnFault(t *testing.T) {
	watch := func(ctx context.Context, client *clientv3.Client) error {
		for _, endpoint := range client.Endpoints() {
			if _, err := client.Status(ctx, endpoint); err != nil {
				return err
			}
		}
		for range client.Watch(ctx, "/key") {
		}
		return nil
	}
	needsAll := harness.NewClient("needs-all", watch, harness.Keys(map[string]string{"/key": "value"}))

	inSeeds(t, func(t *testing.T, e harness.Engine, o bench.Options) {
		r := bench.Run(t.Context(), e, bench.Cases()[0], needsAll, o)
		hang := r.Record.Faults[len(r.Record.Faults)-1]
		require.Equal(t, hang.To-hang.From, bench.Of(r).Length)
	})
}

func TestBenchRefusesAClientOfConstantKeys(t *testing.T) {
	if testutil.Delegated(t) {
		return
	}
	m := bench.Measure(t.Context(), virtual.New(t, 2), bench.Cases()[0], prefixWatcher("/services/orders/2"), bench.Options{Seed: 2})
	require.True(t, m.Usage, "%+v", m)
	require.Contains(t, m.Failure, "follows no key that gets updates")
}

func TestBenchHasNoFigureWithoutCommits(t *testing.T) {
	if testutil.Delegated(t) {
		return
	}
	m := failover(bench.Case{Name: "no-quorum", Fault: "LoseQuorum(alpha)"}, "reference", 2)
	require.True(t, m.NotJudged, "%+v", m)
	require.Contains(t, m.Failure, "nothing was measured")
}

func TestBenchHasNoFigureDuringAnOutage(t *testing.T) {
	cutOff := bench.Case{Name: "cut-off", Fault: "BlackholeManager(alpha, 1)"}
	for _, client := range []harness.Candidate{scenarios.Managers()[0], prefixWatcher(rareKeys)} {
		t.Run(client.Name, func(t *testing.T) {
			if testutil.Delegated(t) {
				return
			}
			m := bench.Measure(t.Context(), virtual.New(t, 2), cutOff, client, bench.Options{Seed: 2})
			require.True(t, m.NotJudged, "%+v", m)
			require.Contains(t, m.Failure, "nothing was measured")
		})
	}
}
