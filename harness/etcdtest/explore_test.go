package etcdtest_test

import (
	"context"
	"errors"
	"fmt"
	"math"
	"regexp"
	"runtime"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/concurrency"
	recipe "go.etcd.io/etcd/client/v3/experimental/recipes"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/stormwatch/stormwatch/harness/etcdtest"
	"github.com/stormwatch/stormwatch/internal/testutil"
)

var (
	onlyOrders = etcdtest.Options{NoFaults: true}
	everyOrder = etcdtest.Options{NoFaults: true, Deviations: math.MaxInt}
)

// addTwice races two calls that each add one to the counter.
func addTwice(t *testing.T, etcd *etcdtest.Cluster, add func(context.Context, *clientv3.Client) error) {
	client := etcd.Client()
	var a, b error
	etcd.Race(func() { a = add(t.Context(), client) }, func() { b = add(t.Context(), client) })
	if err := errors.Join(a, b); err != nil {
		require.True(t, etcd.Faulted(), err)
		return
	}
	require.Equal(t, "2", etcd.Get("/counter"))
}

// writer returns a function for Race that puts one key for each of the letters, in order.
type writer func(letters string) func()

// orders explores every interleaving of the callers. For each run, it returns the written keys in the order in which etcd applied them.
func orders(t *testing.T, callers func(writer) []func()) (all []string) {
	etcdtest.Explore(t, func(t *testing.T, etcd *etcdtest.Cluster) {
		client := etcd.Client()
		etcd.Race(callers(func(letters string) func() {
			return func() {
				for _, letter := range letters {
					must(client.Put(t.Context(), string(letter), ""))
				}
			}
		})...)

		order := ""
		byRevision := clientv3.WithSort(clientv3.SortByModRevision, clientv3.SortAscend)
		for _, kv := range must(client.Get(t.Context(), "a", clientv3.WithFromKey(), byRevision)).Kvs {
			order += string(kv.Key)
		}
		all = append(all, order)
	}, everyOrder)
	return all
}

func TestEachOrderRunsOnce(t *testing.T) {
	got := orders(t, func(put writer) []func() { return []func(){put("ab"), put("xyz")} })
	require.ElementsMatch(t, []string{"abxyz", "axbyz", "axybz", "axyzb", "xabyz", "xaybz", "xayzb", "xyabz", "xyazb", "xyzab"}, got)
	require.Equal(t, "abxyz", got[0])
}

func TestThreeCallersHaveSixOrders(t *testing.T) {
	got := orders(t, func(put writer) []func() { return []func(){put("a"), put("b"), put("c")} })
	require.ElementsMatch(t, []string{"abc", "acb", "bac", "bca", "cab", "cba"}, got)
}

func TestGoroutinesOfOneCallerAreOrdered(t *testing.T) {
	got := orders(t, func(put writer) []func() {
		return []func(){func() {
			go put("ab")()
			go put("x")()
		}}
	})
	require.ElementsMatch(t, []string{"abx", "axb", "xab"}, got)
}

func TestEitherCallerGetsAMutexFirst(t *testing.T) {
	got := orders(t, func(put writer) []func() {
		var mu sync.Mutex
		locked := func(f func()) func() {
			return func() {
				mu.Lock()
				defer mu.Unlock()
				f()
			}
		}
		return []func(){locked(put("ab")), locked(put("xy"))}
	})
	require.Equal(t, []string{"abxy", "xyab"}, got)
}

func TestThreeCallersBehindAChannelHaveSixOrders(t *testing.T) {
	got := orders(t, func(put writer) (callers []func()) {
		lock := make(chan struct{}, 1)
		for _, key := range []string{"a", "b", "c"} {
			callers = append(callers, func() {
				lock <- struct{}{}
				put(key)()
				<-lock
			})
		}
		return callers
	})
	require.ElementsMatch(t, []string{"abc", "acb", "bac", "bca", "cab", "cba"}, got)
}

func TestRawWatchIsAStep(t *testing.T) {
	var revisions []int64
	etcdtest.Explore(t, func(t *testing.T, etcd *etcdtest.Cluster) {
		stream := must(pb.NewWatchClient(etcd.Client().ActiveConnection()).Watch(t.Context()))
		create := &pb.WatchRequest_CreateRequest{CreateRequest: &pb.WatchCreateRequest{Key: []byte("/a")}}
		etcd.Race(func() { require.NoError(t, stream.Send(&pb.WatchRequest{RequestUnion: create})) }, func() { etcd.Put("/a", "1") })
		revisions = append(revisions, must(stream.Recv()).GetHeader().GetRevision())
	})
	require.Equal(t, []int64{1, 2}, revisions)
}

func TestRefusedReadIsUnavailableBelowTheClient(t *testing.T) {
	var failures []error
	etcdtest.Explore(t, func(t *testing.T, etcd *etcdtest.Cluster) {
		note := func(_ any, err error) {
			if err != nil {
				failures = append(failures, err)
			}
		}
		observe := grpc.WithChainUnaryInterceptor(
			func(ctx context.Context, method string, in, out any, cc *grpc.ClientConn, next grpc.UnaryInvoker, o ...grpc.CallOption) error {
				err := next(ctx, method, in, out, cc, o...)
				note(out, err)
				return err
			})
		client := must(clientv3.New(clientv3.Config{Endpoints: etcd.Endpoints(), DialOptions: []grpc.DialOption{observe}}))
		raw := pb.NewKVClient(etcd.Client().ActiveConnection())

		etcd.Race(func() {
			note(raw.Range(t.Context(), &pb.RangeRequest{Key: []byte("/a")}))
			note(client.Get(t.Context(), "/a"))
		})
	})

	require.Len(t, failures, 3)
	require.Equal(t, codes.Unavailable, status.Code(failures[0]), "a raw read")
	require.Equal(t, codes.Unavailable, status.Code(failures[1]), "an interceptor")
	require.Equal(t, rpctypes.ErrTimeout, failures[2], "Get")
}

func TestCallersWithEqualTimersRace(t *testing.T) {
	for _, shared := range []bool{false, true} {
		t.Run(fmt.Sprint("mutex=", shared), func(t *testing.T) {
			got := orders(t, func(put writer) []func() {
				var mu sync.Mutex
				later := func(f func()) func() {
					return func() {
						time.Sleep(time.Second)
						if shared {
							mu.Lock()
							defer mu.Unlock()
						}
						f()
					}
				}
				return []func(){later(put("ab")), later(put("x"))}
			})
			require.Equal(t, !shared, slices.Contains(got, "axb"), got)
		})
	}
}

func TestPutOfACallerIsAStep(t *testing.T) {
	var counters []string
	etcdtest.Explore(t, func(t *testing.T, etcd *etcdtest.Cluster) {
		etcd.Race(func() { require.NoError(t, addBlindly(t.Context(), etcd.Client())) }, func() { etcd.Put("/counter", "7") })
		counters = append(counters, etcd.Get("/counter"))
	}, onlyOrders)
	require.Equal(t, []string{"7", "8", "1"}, counters)
}

func TestLibraryMayCacheClientsByEndpoint(t *testing.T) {
	clients := map[string]*clientv3.Client{}
	etcdtest.Explore(t, func(t *testing.T, etcd *etcdtest.Cluster) {
		endpoint := etcd.Endpoints()[0]
		require.NotContains(t, clients, endpoint)
		clients[endpoint] = etcd.Client()
		addTwice(t, etcd, Add)
	}, onlyOrders)
}

func TestHeldRequestKeepsItsDeadline(t *testing.T) {
	etcdtest.Explore(t, func(t *testing.T, etcd *etcdtest.Cluster) {
		addTwice(t, etcd, func(ctx context.Context, client *clientv3.Client) error {
			ctx, cancel := context.WithTimeout(ctx, time.Millisecond)
			defer cancel()
			return Add(ctx, client)
		})
	})
}

// etcd's double barrier is hard to explore: its key names contain the current time, and each caller blocks on a watch until the other
// arrives.
func TestDoubleBarrierPasses(t *testing.T) {
	testutil.SkipIfShort(t)
	etcdtest.Explore(t, func(t *testing.T, etcd *etcdtest.Cluster) {
		newCaller := func() func() {
			barrier := recipe.NewDoubleBarrier(must(concurrency.NewSession(etcd.Client())), "/barrier", 2)
			return func() {
				require.NoError(t, barrier.Enter())
				require.NoError(t, barrier.Leave())
			}
		}
		etcd.Race(newCaller(), newCaller())
	}, onlyOrders)
}

func TestPollingCallerLetsItsPartnerRun(t *testing.T) {
	etcdtest.Explore(t, func(t *testing.T, etcd *etcdtest.Cluster) {
		client := etcd.Client()
		polls := 0
		etcd.Race(func() {
			for must(client.Get(t.Context(), "/ready")).Count == 0 {
				polls++
			}
		}, func() { must(client.Put(t.Context(), "/ready", "")) })
		require.Less(t, polls, 100)
	}, etcdtest.Options{NoFaults: true, Deviations: 1})
}

// addUnderLock is addBlindly under an etcd lock, which it releases by closing its session.
func addUnderLock(ctx context.Context, client *clientv3.Client) error {
	session, err := concurrency.NewSession(client, concurrency.WithTTL(5))
	if err != nil {
		return err
	}
	defer session.Close()
	if err := concurrency.NewMutex(session, "/lock").Lock(ctx); err != nil {
		return err
	}
	return addBlindly(ctx, client)
}

func TestLockSurvivesFailedRequestsAndDeath(t *testing.T) {
	testutil.Long(t)
	etcdtest.Explore(t, func(t *testing.T, etcd *etcdtest.Cluster) { addTwice(t, etcd, addUnderLock) }, etcdtest.Options{KillCallers: true})
}

func TestDeadCallerLosesItsLease(t *testing.T) {
	var outcomes []string
	etcdtest.Explore(t, func(t *testing.T, etcd *etcdtest.Cluster) {
		client := etcd.Client()
		session := must(concurrency.NewSession(client, concurrency.WithTTL(5)))
		must(client.Put(t.Context(), "/owner", "alive", clientv3.WithLease(session.Lease())))
		etcd.Race(func() {
			for t.Context().Err() == nil {
				if _, err := client.KeepAliveOnce(t.Context(), session.Lease()); err == nil {
					return
				}
			}
		})
		time.Sleep(10 * time.Second)
		outcomes = append(outcomes, etcd.Get("/owner"))
	}, etcdtest.Options{KillCallers: true})
	require.Equal(t, []string{"alive", "alive", ""}, outcomes, "without a fault, refused, killed")
}

func TestFaultsHitEarlierLeasesBehindALogin(t *testing.T) {
	var outcomes []string
	etcdtest.Explore(t, func(t *testing.T, etcd *etcdtest.Cluster) {
		admin := etcd.Client()
		must(admin.UserAdd(t.Context(), "root", "secret"))
		must(admin.UserGrantRole(t.Context(), "root", "root"))
		must(admin.AuthEnable(t.Context()))
		register := func(key string) *clientv3.Client {
			client := must(clientv3.New(clientv3.Config{Endpoints: etcd.Endpoints(), Username: "root", Password: "secret"}))
			session := must(concurrency.NewSession(client, concurrency.WithTTL(5)))
			must(client.Put(t.Context(), key, "alive", clientv3.WithLease(session.Lease())))
			return client
		}

		register("/bystander")
		client := register("/owner")
		etcd.Race(func() { _, _ = client.Put(t.Context(), "/data", "+wrote") })
		time.Sleep(10 * time.Second)
		require.Equal(t, "alive", etcd.Get("/bystander"))
		outcomes = append(outcomes, etcd.Get("/owner")+etcd.Get("/data"))
	}, etcdtest.Options{ExpireLeases: true, DelayWrites: true, KillCallers: true, Strict: true})

	want := []string{"alive+wrote", "alive", "alive+wrote", "+wrote", "alive+wrote", ""}
	require.Equal(t, want, outcomes, "without a fault, refused, lost, expired, delayed, killed")
}

// manyRuns makes Explore do exactly the given number of runs, by racing two callers that have more interleavings than that. It calls each
// at the start of every run.
func manyRuns(t *testing.T, runs int, each func()) {
	etcdtest.Explore(t, func(t *testing.T, etcd *etcdtest.Cluster) {
		each()
		client := etcd.Client()
		must(concurrency.NewSession(client))
		openPlainCache(t.Context(), etcd.Endpoints())
		writes := func() {
			for range 8 {
				must(client.Put(t.Context(), "/limit", ""))
			}
		}
		etcd.Race(writes, writes)
	}, etcdtest.Options{NoFaults: true, Deviations: math.MaxInt, Runs: runs})
}

// The heap had 75 MB after 2,500 runs, and 79 MB after 10,000 (etcd 3.7.4, two shared cores):
//
//	go test -v ./harness/etcdtest -run MemoryStaysFlat -all
func TestMemoryStaysFlat(t *testing.T) {
	testutil.Nightly(t)
	if !isChild() { // The test needs its own process, because memory left by other tests makes the heap vary by more than the limit.
		output := runChild(t, "^"+t.Name()+"$", "-all", "-test.timeout=30m")
		results := regexp.MustCompile(`(?m)^(=== |    --- PASS).*\n`).ReplaceAllString(output, "")
		require.Contains(t, results, "--- PASS: "+t.Name()+" ")
		t.Log(results)
		return
	}

	const runs = 10_000
	var heap, goroutines []int
	n := 0
	manyRuns(t, runs, func() {
		n++
		if n%(runs/4) == 0 {
			var stats runtime.MemStats
			runtime.GC()
			runtime.GC() // The second collection also empties every sync.Pool.
			runtime.ReadMemStats(&stats)
			heap = append(heap, int(stats.HeapAlloc))
			goroutines = append(goroutines, runtime.NumGoroutine())
		}
	})

	t.Logf("after each quarter of %d runs: %d bytes, %d goroutines", n, heap, goroutines)
	require.Less(t, slices.Max(goroutines)-goroutines[0], 10)
	require.Less(t, (heap[3]-heap[0])/runs, 2000, "bytes per run")
}

// A run with two callers that each add one took 6 to 8 ms (etcd 3.7.4, two shared cores):
//
//	go test ./harness/etcdtest -run '^$' -bench Explore
func BenchmarkExplore(b *testing.B) {
	runs := 0
	for b.Loop() {
		require.True(b, passes(func(t *testing.T) {
			etcdtest.Explore(t, func(t *testing.T, etcd *etcdtest.Cluster) {
				runs++
				addTwice(t, etcd, Add)
			})
		}))
	}
	b.ReportMetric(b.Elapsed().Seconds()*1000/float64(runs), "ms/run")
}
