package failover_test

import (
	"io"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/concurrency"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/etcdtest"
	"github.com/stormwatch/stormwatch/harness/fault"
	"github.com/stormwatch/stormwatch/internal/testutil"
)

type memberFault struct {
	inject func(harness.Referrer) fault.Fault
	// onLeader is true if the fault is injected into the leader. It is false if etcd would not replace a leader that has the fault.
	onLeader bool
}

var memberFaults = map[string]memberFault{
	"hung-disk":  {fault.HangDisk, true},
	"isolated":   {fault.Isolate, true},
	"frozen":     {fault.Freeze, true},
	"blackholed": {fault.Blackhole, true},
	"hung-apply": {fault.HangApply, false},
	"lagging":    {func(m harness.Referrer) fault.Fault { return fault.DelayClients(m, 4*time.Second) }, false},
}

func (f memberFault) hit(etcd *etcdtest.Cluster, m *harness.Member) (heal func()) {
	if f.onLeader {
		etcd.Inject(fault.MoveLeader(m))
	} else if m.Leads() {
		etcd.Inject(fault.MoveLeader(etcd.Cluster().Followers()[0]))
	}
	return etcd.Inject(f.inject(m))
}

func TestWatchAndSessionLeaveBadMember(t *testing.T) {
	testutil.Long(t)
	for name, f := range memberFaults {
		for _, setup := range []string{"plain", "secure", "balanced"} {
			t.Run(name+","+setup, func(t *testing.T) {
				etcdtest.Run(t, func(t *testing.T, etcd *etcdtest.Cluster) {
					config := etcd.Config()
					limit := promised
					if setup == "balanced" {
						behindBalancer(t, &config)
						// Allow for one more dial, because the load balancer may send the client's first new connection to the same faulty
						// member.
						limit += 2 * time.Second
					}
					c := open(t, config)
					session, err := concurrency.NewSession(c.Client, concurrency.WithTTL(15))
					require.NoError(t, err)
					watch := c.Watch(t.Context(), key)

					for round := range 3 {
						time.Sleep(10300 * time.Millisecond)
						heal := f.hit(etcd, etcd.Watched())
						requireDelivery(t, etcd, watch, limit)
						for range 20 {
							time.Sleep(time.Second)
							_, err := c.Put(within(t, time.Second), "/other", "x")
							require.NoError(t, err)
						}
						heal()
						require.GreaterOrEqual(t, len(c.moves()), round+1)
						require.LessOrEqual(t, len(c.moves()), 2*(round+1), "the renewals may move after the watch")
					}
					require.NoError(t, session.Ctx().Err())
					lease, err := c.TimeToLive(t.Context(), session.Lease())
					require.NoError(t, err)
					require.Positive(t, lease.TTL)
				}, etcdtest.Options{TLS: setup == "secure", Auth: setup == "secure"})
			})
		}
	}
}

func TestReadsLeaveAndWritesStay(t *testing.T) {
	etcdtest.Run(t, func(t *testing.T, etcd *etcdtest.Cluster) {
		config := etcd.Config()
		config.MaxUnaryRetries = 1
		c := open(t, config)
		c.Watch(t.Context(), key)
		time.Sleep(time.Second)

		// The client uses its members in turn, so one of every three calls goes to the blackholed follower. That follower still applies a
		// write, but its response is held back until the fault is healed.
		heal := etcd.Inject(fault.Blackhole(etcd.Cluster().Followers()[0]))
		var reads, writes sync.WaitGroup
		for _, op := range []clientv3.Op{clientv3.OpGet(key), clientv3.OpTxn(nil, []clientv3.Op{clientv3.OpGet(key)}, nil)} {
			for range 3 {
				reads.Go(func() {
					_, err := c.Do(within(t, promised), op)
					assert.NoError(t, err)
				})
			}
			time.Sleep(time.Millisecond)
		}
		for range 3 {
			writes.Go(func() {
				_, err := c.Put(t.Context(), key, "x")
				assert.NoError(t, err)
			})
		}
		reads.Wait()
		// The client logs that it has left the member only after the watch has moved too, so wait for that.
		synctest.Wait()
		require.Len(t, c.moves(), 1)

		time.Sleep(10 * time.Second)
		heal()
		writes.Wait()
		got, err := c.Get(t.Context(), key)
		require.NoError(t, err)
		require.EqualValues(t, 3, got.Kvs[0].Version)
	})
}

// A watch stays on its member while a large response seems to be arriving. An isolated member still answers serializable reads, and the
// client must not mistake the bytes of those reads for a large response to the watch.
func TestWatchLeavesMemberThatSendsMuch(t *testing.T) {
	etcdtest.Run(t, func(t *testing.T, etcd *etcdtest.Cluster) {
		etcd.Put("/large", strings.Repeat("x", 10_000))
		c := open(t, etcd.Config())
		watch := c.Watch(t.Context(), key)
		go func() {
			// Offset the reads from the probes. A read at the same instant as a probe would race with the client's decision to leave the
			// member, and could delay the move by one probe round.
			time.Sleep(50 * time.Millisecond)
			for t.Context().Err() == nil {
				_, _ = c.Get(t.Context(), "/large", clientv3.WithSerializable())
				time.Sleep(100 * time.Millisecond)
			}
		}()
		time.Sleep(5 * time.Second)

		etcd.Inject(fault.Isolate(etcd.Watched()))
		requireDelivery(t, etcd, watch, promised)
	})
}

// A hung member still sends a gRPC ping for each request, and an error for each request that expires. A busy client must not mistake that
// traffic for a large response, and must leave the member as soon as an idle client does.
func TestBusyClientLeavesWithIdleClient(t *testing.T) {
	etcdtest.Run(t, func(t *testing.T, etcd *etcdtest.Cluster) {
		// The faulty member is a follower, because an election could delay either client by one probe round, at random.
		bad := etcd.Cluster().Followers()[0]
		idle := open(t, etcd.Config(bad))
		busy := open(t, etcd.Config(bad))
		idleWatch := idle.Watch(within(t, time.Minute), key)
		busyWatch := busy.Watch(within(t, time.Minute), key)
		idle.SetEndpoints(etcd.Endpoints()...)
		busy.SetEndpoints(etcd.Endpoints()...)
		time.Sleep(1500 * time.Millisecond)

		etcd.Inject(fault.HangDisk(bad))
		keepSending(t, busy.Client, clientv3.OpPut("/other", "x"), 200, 3*time.Second)
		requireDelivery(t, etcd, idleWatch, promised)
		idleLeft := time.Now()
		require.Len(t, (<-busyWatch).Events, 1)
		require.Less(t, time.Since(idleLeft), time.Second/2, "it has left in a later round")
	})
}

func TestWatchLeavesMemberThatSendsSnapshot(t *testing.T) {
	etcdtest.Run(t, func(t *testing.T, etcd *etcdtest.Cluster) {
		etcd.Put("/large", strings.Repeat("x", 1_000_000))
		members := etcd.Cluster().Members()
		c := open(t, etcd.Config(members[0]))
		watch := c.Watch(t.Context(), key)
		snapshot, err := c.Snapshot(t.Context())
		require.NoError(t, err)
		go func() {
			var err error
			for err == nil {
				_, err = io.CopyN(io.Discard, snapshot, 10_000)
				time.Sleep(200 * time.Millisecond)
			}
		}()
		c.SetEndpoints(etcd.Endpoints()...)
		time.Sleep(time.Second)

		etcd.Inject(fault.Isolate(members[0]))
		requireDelivery(t, etcd, watch, promised)
	})
}

// A leader whose apply loop hangs still renews leases, so the renewal stream stays on the leader and keeps receiving data. That data must
// not keep the watch from moving to another member.
func TestWatchLeavesLeaderThatRenewsManyLeases(t *testing.T) {
	etcdtest.Run(t, func(t *testing.T, etcd *etcdtest.Cluster) {
		leader := etcd.Leader()
		c := open(t, etcd.Config(leader))
		watch := c.Watch(t.Context(), key)
		for range 150 {
			_, err := concurrency.NewSession(c.Client, concurrency.WithTTL(15))
			require.NoError(t, err)
			// Stagger the sessions, so that there are lease renewals in every probe round.
			time.Sleep(35 * time.Millisecond)
		}
		c.SetEndpoints(etcd.Endpoints()...)
		time.Sleep(time.Second)

		defer etcd.Inject(fault.HangApply(leader))()
		requireDelivery(t, etcd, watch, promised)
	}, etcdtest.Options{TLS: true})
}

func TestNewClientLeavesFrozenMemberBehindBalancer(t *testing.T) {
	etcdtest.Run(t, func(t *testing.T, etcd *etcdtest.Cluster) {
		config := etcd.Config()
		behindBalancer(t, &config)
		etcd.Inject(fault.Freeze(etcd.Cluster().Members()[0]))
		_, err := open(t, config).Get(within(t, promised), key)
		require.NoError(t, err)
	})
}

func TestRecoveredMemberIsUsedAgain(t *testing.T) {
	etcdtest.Run(t, func(t *testing.T, etcd *etcdtest.Cluster) {
		c := open(t, etcd.Config())
		membersInUse := func() int {
			ids := make(map[uint64]bool)
			for range 6 {
				got, err := c.Get(within(t, promised), key)
				require.NoError(t, err)
				ids[got.Header.MemberId] = true
			}
			return len(ids)
		}

		heal := etcd.Inject(fault.Isolate(etcd.Cluster().Followers()[0]))
		time.Sleep(time.Second)
		require.Equal(t, 2, membersInUse())
		heal()
		time.Sleep(35 * time.Second)
		require.Equal(t, 3, membersInUse())
		require.Equal(t, 1, c.log.FilterMessageSnippet("answers again").Len())
	})
}

// gRPC keeps a stream open when the stream's endpoint is removed with SetEndpoints. The watch must stay on that member while the member is
// healthy, and move once the member is isolated.
func TestWatchOnRemovedEndpointStaysUntilItHangs(t *testing.T) {
	etcdtest.Run(t, func(t *testing.T, etcd *etcdtest.Cluster) {
		members := etcd.Cluster().Members()
		c := open(t, etcd.Config(members[0]))
		watch := c.Watch(t.Context(), key)
		c.SetEndpoints(etcd.Endpoints(members[1:]...)...)
		time.Sleep(time.Minute)
		require.Equal(t, 1, c.count("Watch"))

		etcd.Inject(fault.Isolate(members[0]))
		requireDelivery(t, etcd, watch, promised)
	})
}

func TestMemberThatWasLongDownIsAlternative(t *testing.T) {
	etcdtest.Run(t, func(t *testing.T, etcd *etcdtest.Cluster) {
		members := etcd.Cluster().Members()
		accept := etcd.Inject(fault.Refuse(members[1]))
		watch := open(t, etcd.Config(members[:2]...)).Watch(t.Context(), key)
		time.Sleep(5 * time.Minute)

		etcd.Inject(fault.Isolate(members[0]))
		time.Sleep(10 * time.Second)
		accept()
		requireDelivery(t, etcd, watch, promised)
	})
}

func TestIntervalScalesFailover(t *testing.T) {
	for _, interval := range []time.Duration{100 * time.Millisecond, 10 * time.Second} {
		etcdtest.Run(t, func(t *testing.T, etcd *etcdtest.Cluster) {
			c := open(t, etcd.Config(), interval)
			watch := c.Watch(t.Context(), key)
			time.Sleep(time.Second)

			etcd.Inject(fault.Blackhole(etcd.Watched()))
			time.Sleep(interval)
			require.Empty(t, c.moves())
			requireDelivery(t, etcd, watch, 4*interval)
		})
	}
}

// When a connection is reset, the lease renewals fail at once, which is no sign that the leader has changed. The client must not retry them
// on a frozen member that it already avoids. There they would wait for two probe intervals, and the lease would expire.
func TestBrokenRenewalsAvoidBadMember(t *testing.T) {
	etcdtest.Run(t, func(t *testing.T, etcd *etcdtest.Cluster) {
		followers := etcd.Cluster().Followers()
		config := etcd.Config(followers[0])
		config.DialKeepAliveTime = 0
		c := open(t, config, 10*time.Second)
		session, err := concurrency.NewSession(c.Client, concurrency.WithTTL(9))
		require.NoError(t, err)
		time.Sleep(time.Second)
		c.SetEndpoints(etcd.Endpoints()...)
		time.Sleep(time.Second)

		etcd.Inject(fault.Freeze(followers[1]))
		time.Sleep(time.Minute)
		heal := etcd.Inject(fault.Reset(followers[0]))
		heal()
		time.Sleep(time.Minute)
		require.NoError(t, session.Ctx().Err())
	})
}
