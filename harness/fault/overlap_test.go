package fault_test

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/etcdtest"
	"github.com/stormwatch/stormwatch/harness/fault"
)

// inject parses a fault such as "Kill(alpha/m1)", injects it, and returns the function that heals it.
func inject(t *testing.T, etcd *etcdtest.Cluster, text string) (heal func()) {
	t.Helper()
	f, err := fault.Parse(text)
	require.NoError(t, err)
	return etcd.Inject(f)
}

// canWrite reports whether a client's write succeeds within three seconds.
func canWrite(t *testing.T, c *clientv3.Client) bool {
	ctx, cancel := context.WithTimeout(t.Context(), 3*time.Second)
	defer cancel()
	_, err := c.Put(ctx, "/key", "value")
	return err == nil
}

func TestSettingLastsUntilTheLastHeal(t *testing.T) {
	for text, isActive := range map[string]func(*testing.T, *etcdtest.Cluster) bool{
		"ExpireCertificates(alpha)": func(t *testing.T, etcd *etcdtest.Cluster) bool { return !canWrite(t, etcd.Client()) },
		"DisableAuth(alpha)": func(t *testing.T, etcd *etcdtest.Cluster) bool {
			status, err := etcd.DirectClient().AuthStatus(t.Context())
			require.NoError(t, err)
			return !status.Enabled
		},
		"MisadvertiseMember(alpha/m1)": func(t *testing.T, etcd *etcdtest.Cluster) bool {
			list, err := etcd.DirectClient().MemberList(t.Context())
			require.NoError(t, err)
			return list.Members[0].ClientURLs[0] != etcd.Leader().Endpoint()
		},
	} {
		t.Run(text, func(t *testing.T) {
			f, err := fault.Parse(text)
			require.NoError(t, err)
			spec := f.Suit(harness.Spec{Name: "alpha"})
			etcdtest.Run(t, func(t *testing.T, etcd *etcdtest.Cluster) {
				healFirst, healSecond := etcd.Inject(f), etcd.Inject(f)
				healFirst()
				require.True(t, isActive(t, etcd), "the first heal has ended both faults")
				healSecond()
				require.False(t, isActive(t, etcd), "the last heal has not ended the fault")
			}, etcdtest.Options{Members: 1, TLS: spec.TLS, Auth: spec.Auth})
		})
	}
}

func TestRotationKeepsCertificatesExpired(t *testing.T) {
	etcdtest.Run(t, func(t *testing.T, etcd *etcdtest.Cluster) {
		heal := inject(t, etcd, "ExpireCertificates(alpha)")
		inject(t, etcd, "RotateCertificates(alpha)")
		require.False(t, canWrite(t, etcd.Client()))
		heal()
		require.True(t, canWrite(t, etcd.Client()))
	}, etcdtest.Options{Members: 1, TLS: true})
}

func TestNewMemberCannotReachACutOffMember(t *testing.T) {
	for _, f := range []func(harness.Referrer) fault.Fault{
		fault.Isolate, fault.Freeze, func(m harness.Referrer) fault.Fault { return fault.SlowLink(m, time.Hour, 0) },
	} {
		t.Run(f(harness.Ref{}).Name(), func(t *testing.T) {
			etcdtest.Run(t, func(t *testing.T, etcd *etcdtest.Cluster) {
				promote := inject(t, etcd, "AddLearner(alpha)")
				victim := etcd.Cluster().Followers()[0]
				store, err := victim.Direct()
				require.NoError(t, err)
				hasWrite := func() bool {
					read, err := store.Get(t.Context(), "/new", clientv3.WithSerializable())
					require.NoError(t, err)
					return read.Count > 0
				}

				heal := etcd.Inject(f(victim))
				promote()
				inject(t, etcd, "MoveLeader(alpha/m4)")
				etcd.Put("/new", "value")
				time.Sleep(10 * time.Second)
				require.False(t, hasWrite(), "the new leader reaches the member")
				heal()
				etcd.Eventually(10*time.Second, hasWrite)
			})
		})
	}
}

func TestBlackholedManagerCannotReachANewMember(t *testing.T) {
	etcdtest.Run(t, func(t *testing.T, etcd *etcdtest.Cluster) {
		heal := inject(t, etcd, "BlackholeManager(alpha, 1)")
		inject(t, etcd, "AddMember(alpha)")
		c := etcd.Client(etcd.Cluster().Member("m4"))
		require.False(t, canWrite(t, c))
		heal()
		require.True(t, canWrite(t, c))
	})
}

func TestSilenceWatchHitsAWatchThatWasCutBefore(t *testing.T) {
	etcdtest.Run(t, func(t *testing.T, etcd *etcdtest.Cluster) {
		events := etcd.Client().Watch(t.Context(), "/key", clientv3.WithCreatedNotify())
		<-events
		healReset := inject(t, etcd, "Reset(alpha/m1)")
		time.Sleep(time.Second)
		healSilence := inject(t, etcd, "SilenceWatch(alpha/m1)")
		healReset()
		etcd.Put("/key", "value")

		began := time.Now()
		time.AfterFunc(time.Minute, healSilence)
		require.Len(t, (<-events).Events, 1)
		require.GreaterOrEqual(t, time.Since(began), time.Minute)
	}, etcdtest.Options{Members: 1})
}

// The failpoint in this test fails only one save to the WAL. A follower also calls Save for each heartbeat, with nothing to write. Those
// empty calls must not use up the one failure.
func TestCountedLogFailureEndsTheMember(t *testing.T) {
	for name, healsFirst := range map[string]bool{
		"the member dies at its next write":                                false,
		"the member survives if the fault is healed before its next write": true,
	} {
		t.Run(name, func(t *testing.T) {
			etcdtest.Run(t, func(t *testing.T, etcd *etcdtest.Cluster) {
				m := etcd.Cluster().Followers()[0]
				time.Sleep(time.Second) // lets the follower finish the writes from the cluster's startup
				etcd.Inject(fault.SlowDisk(m, time.Millisecond))
				heal := inject(t, etcd, "Failpoint(alpha, stormwatch/"+m.String()+`/wal-save, 1*return("fail"))`)
				require.True(t, m.Status().Up)
				if healsFirst {
					heal()
				}

				etcd.Put("/key", "value")
				time.Sleep(time.Second)
				require.Equal(t, healsFirst, m.Status().Up)
			})
		})
	}
}

// The failpoint delays each lease renewal by 1 s, and clientv3 repeats an unanswered renewal twice a second. If the delays on one stream
// added up, the queue of renewals would keep growing, and the leases would expire.
func TestRenewalDelaysDoNotAddUp(t *testing.T) {
	etcdtest.Run(t, func(t *testing.T, etcd *etcdtest.Cluster) {
		const leases, ttl = 3, 10
		c := etcd.Client()
		inject(t, etcd, `Failpoint(alpha, stormwatch/alpha/m1/lease-keepalive, return("1s"))`)
		for range leases {
			lease, err := c.Grant(t.Context(), ttl)
			require.NoError(t, err)
			_, err = c.KeepAlive(t.Context(), lease.ID)
			require.NoError(t, err)
		}

		time.Sleep(10 * ttl * time.Second)
		left, err := etcd.DirectClient().Leases(t.Context())
		require.NoError(t, err)
		require.Len(t, left.Leases, leases)
	}, etcdtest.Options{Members: 1})
}

func TestHungApplyUsesUpNoOtherCount(t *testing.T) {
	etcdtest.Run(t, func(t *testing.T, etcd *etcdtest.Cluster) {
		c := etcd.Client()
		inject(t, etcd, `Failpoint(alpha, stormwatch/alpha/m1/apply, 2*return("2s"))`)
		time.AfterFunc(time.Second, inject(t, etcd, "HangApply(alpha/m1)"))
		began := time.Now()
		for range 3 {
			require.True(t, canWrite(t, c))
		}
		require.InDelta(t, 4*time.Second, time.Since(began), float64(tolerance))
	}, etcdtest.Options{Members: 1})
}

func TestIsolatedOnlyMemberIsCutOffFromANewMember(t *testing.T) {
	etcdtest.Run(t, func(t *testing.T, etcd *etcdtest.Cluster) {
		inject(t, etcd, "Isolate(alpha/m1)")
		inject(t, etcd, "AddMember(alpha)")
		require.False(t, canWrite(t, etcd.Client()))
	}, etcdtest.Options{Members: 1})
}

// Each message is sent a second after the previous one, and delayed by 2 s. If a delay began only when the previous one had ended, the last
// response would take ten seconds.
func TestDelaysCountFromArrival(t *testing.T) {
	type exchange struct{ send, receive func() error }
	renewals := func(t *testing.T, c *clientv3.Client) exchange {
		stream, err := pb.NewLeaseClient(c.ActiveConnection()).LeaseKeepAlive(t.Context())
		require.NoError(t, err)
		return exchange{
			send:    func() error { return stream.Send(&pb.LeaseKeepAliveRequest{ID: 1}) },
			receive: func() error { _, err := stream.Recv(); return err },
		}
	}
	watching := func(request *pb.WatchRequest) func(*testing.T, *clientv3.Client) exchange {
		return func(t *testing.T, c *clientv3.Client) exchange {
			stream, err := pb.NewWatchClient(c.ActiveConnection()).Watch(t.Context())
			require.NoError(t, err)
			e := exchange{
				send:    func() error { return stream.Send(request) },
				receive: func() error { _, err := stream.Recv(); return err },
			}
			require.NoError(t, stream.Send(createRequest))
			require.NoError(t, e.receive())
			return e
		}
	}

	for at, open := range map[string]func(*testing.T, *clientv3.Client) exchange{
		"lease-keepalive": renewals, "request/1/LeaseKeepAlive": renewals, "watch-create": watching(createRequest),
		"progress-request": watching(progressRequest), "progress-response": watching(progressRequest),
	} {
		t.Run(at, func(t *testing.T) {
			etcdtest.Run(t, func(t *testing.T, etcd *etcdtest.Cluster) {
				const messages = 9
				stream := open(t, etcd.Client())
				inject(t, etcd, "Failpoint(alpha, stormwatch/alpha/m1/"+at+`, return("2s"))`)
				began := time.Now()
				for i := range time.Duration(messages) {
					time.AfterFunc(i*time.Second, func() { assert.NoError(t, stream.send()) })
				}
				for i := range time.Duration(messages) {
					require.NoError(t, stream.receive())
					require.InDelta(t, (i+2)*time.Second, time.Since(began), float64(tolerance))
				}
			}, etcdtest.Options{Members: 1})
		})
	}
}

var (
	createRequest = &pb.WatchRequest{
		RequestUnion: &pb.WatchRequest_CreateRequest{CreateRequest: &pb.WatchCreateRequest{Key: []byte("/key")}},
	}
	progressRequest = &pb.WatchRequest{RequestUnion: &pb.WatchRequest_ProgressRequest{ProgressRequest: &pb.WatchProgressRequest{}}}
)

func TestEventsOvertakeADelayedProgressResponse(t *testing.T) {
	etcdtest.Run(t, func(t *testing.T, etcd *etcdtest.Cluster) {
		c := etcd.Client()
		responses := c.Watch(t.Context(), "/key", clientv3.WithCreatedNotify())
		<-responses
		inject(t, etcd, `Failpoint(alpha, stormwatch/alpha/m1/progress-response, return("2s"))`)
		require.NoError(t, c.RequestProgress(t.Context()))
		time.Sleep(time.Second)
		etcd.Put("/key", "value")

		event, progress := <-responses, <-responses
		require.Len(t, event.Events, 1)
		require.True(t, progress.IsProgressNotify())
		require.Equal(t, event.Header.Revision, progress.Header.Revision, "a client would resume its watch before the event")
	}, etcdtest.Options{Members: 1})
}

func TestRequestFaultWaitsForAHang(t *testing.T) {
	etcdtest.Run(t, func(t *testing.T, etcd *etcdtest.Cluster) {
		c := etcd.Client()
		time.AfterFunc(time.Minute, inject(t, etcd, `Failpoint(alpha, stormwatch/alpha/m1/request/1/Put, return("hang"))`))
		inject(t, etcd, "LoseResponse(alpha, 1, Put)")

		began := time.Now()
		_, err := c.Put(t.Context(), "/key", "value")
		require.ErrorContains(t, err, "request timed out")
		require.GreaterOrEqual(t, time.Since(began), time.Minute)
	}, etcdtest.Options{Members: 1})
}

func TestRoleInAGroupStandsForAnotherMember(t *testing.T) {
	etcdtest.Run(t, func(t *testing.T, etcd *etcdtest.Cluster) {
		leader, follower := etcd.Cluster().Leader(), etcd.Cluster().Followers()[0]
		inject(t, etcd, "Partition([alpha/leader], [alpha/follower "+follower.String()+"])")
		require.False(t, canWrite(t, etcd.Client(leader)), "the leader has kept its quorum")
	})
}
