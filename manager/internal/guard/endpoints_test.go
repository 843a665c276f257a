package guard_test

import (
	"net/url"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"go.etcd.io/etcd/server/v3/embed"

	"github.com/stormwatch/stormwatch/internal/testutil"
	"github.com/stormwatch/stormwatch/manager/internal/guard"
	"github.com/stormwatch/stormwatch/manager/internal/testcluster"
)

func TestOneEndpointDiscoversOtherMembers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		alpha := testcluster.StartFake(t, 3)
		target := fakeConfig(alpha, guard.Options{})
		target.Endpoints = target.Endpoints[:1]
		m := start(t, target)
		time.Sleep(10 * time.Second)
		alpha.Members[0].Stall()
		alpha.Put(checkpointKey, encode(1))
		time.Sleep(2 * time.Second)
		require.Equal(t, uint64(1), m.view().Checkpoints["backup"])
	})
}

func TestUnreachableAdvertisedAddressesAreTolerated(t *testing.T) {
	for _, swallows := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			alpha := testcluster.StartFake(t, 2)
			alpha.DialsHang = swallows
			for i, name := range []string{"a-nowhere", "z-nowhere"} {
				alpha.ExtraMembers = append(alpha.ExtraMembers,
					&pb.Member{ID: uint64(100 + i), Name: name, ClientURLs: []string{"http://" + name}})
			}
			target := fakeConfig(alpha, guard.Options{})
			target.Endpoints = target.Endpoints[:1]
			m := start(t, target)
			time.Sleep(time.Minute)
			require.True(t, m.view().Healthy)
			require.NoError(t, m.view().Err)
			require.Equal(t, []int64{2, 2}, alpha.Creates(), "the second streams have found the member in reach")
		})
	}
}

// An etcd learner refuses both watches and linearizable reads. The client must use the learner for neither watches nor probes, even though
// the learner is its first endpoint.
func TestLearnerIsNeitherWatchedNorProbed(t *testing.T) {
	testutil.SkipIfShort(t)
	t.Parallel() // The test spends most of its time waiting, so it can share the processors.
	alpha := testcluster.StartCluster(t, "alpha", 1)
	hosts := testcluster.FreeHosts(t, 2)
	client, peer := url.URL{Scheme: "http", Host: hosts[0]}, url.URL{Scheme: "http", Host: hosts[1]}
	added, err := alpha.Admin.MemberAddAsLearner(t.Context(), []string{peer.String()})
	require.NoError(t, err)
	cfg := embed.NewConfig()
	cfg.Name, cfg.Dir, cfg.LogLevel = "learner", t.TempDir(), "fatal"
	cfg.TickMs, cfg.ElectionMs = 50, 500
	cfg.ListenPeerUrls, cfg.AdvertisePeerUrls = []url.URL{peer}, []url.URL{peer}
	cfg.ListenClientUrls, cfg.AdvertiseClientUrls = []url.URL{client}, []url.URL{client}
	cfg.ClusterState, cfg.InitialCluster = embed.ClusterStateFlagExisting, "learner="+peer.String()
	for _, member := range added.Members {
		if member.ID != added.Member.ID {
			cfg.InitialCluster += "," + member.Name + "=" + member.PeerURLs[0]
		}
	}
	var learner *embed.Etcd
	// Retry the start. A new member requests its peer's version, and fails to start if a busy machine delays the answer by a second.
	testutil.Eventually(t, "the learner", func() bool {
		if learner, err = embed.StartEtcd(cfg); err != nil {
			t.Logf("start the learner: %v", err)
		}
		return err == nil
	})
	t.Cleanup(learner.Close)
	testutil.Eventually(t, "the learner's name in the member list", func() bool {
		list, err := alpha.Admin.MemberList(t.Context())
		return err == nil && len(list.Members) == 2 && list.Members[0].Name != "" && list.Members[1].Name != ""
	})

	target := clusterConfig(alpha, fastOptions())
	target.Endpoints = append([]string{hosts[0]}, target.Endpoints...)
	m := start(t, target)
	awaitHealthy(t, m)
	require.Equal(t, alpha.Members[0].Host, m.view().Endpoint)
	begun := m.probes(guard.ProbeComplete)
	testutil.Eventually(t, "proofs", func() bool { return m.probes(guard.ProbeComplete) > begun+4 })
	alpha.Put(t, checkpointKey, encode(1))
	awaitCheckpoint(t, m, 1)
	require.LessOrEqual(t, m.probes(guard.ProbeUnanswered), uint64(2), "once the member list is known the learner is skipped")
}

func TestMemberListSyncsPeriodically(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		alpha := testcluster.StartFake(t, 3)
		alpha.Members[1].Unlisted.Store(true)
		target := fakeConfig(alpha, guard.Options{})
		target.Endpoints = target.Endpoints[:1]
		m := start(t, target)
		time.Sleep(time.Minute + time.Second)
		require.Zero(t, alpha.Members[1].Dials.Load())
		require.Positive(t, alpha.Members[2].Open.Load(), "the second streams")

		alpha.Members[1].Unlisted.Store(false)
		alpha.Members[2].Unlisted.Store(true)
		time.Sleep(31 * time.Second)
		require.Zero(t, alpha.Members[2].Open.Load(), "one that left is left")
		require.Equal(t, int64(2), alpha.Members[1].Creates.Load(), "one that joined is found")
		require.True(t, m.view().Healthy)
	})
}

func TestDeniedMemberListReportedOncePerWatch(t *testing.T) {
	testutil.SkipIfShort(t)
	synctest.Test(t, func(t *testing.T) {
		alpha := testcluster.StartFake(t, 3)
		alpha.DenyMemberList.Store(true)
		target := fakeConfig(alpha, guard.Options{})
		target.Endpoints = target.Endpoints[:1]
		m := start(t, target)
		time.Sleep(longTime() + time.Second)
		require.Equal(t, int64(longTime()/(30*time.Second))+1, alpha.Members[0].Lists.Load(), "as often as a list that is given")
		require.True(t, m.view().Healthy)
		require.ErrorContains(t, m.view().Err, "configure the endpoints of all members")
		require.ErrorIs(t, m.view().Err, rpctypes.ErrPermissionDenied)
		require.Len(t, m.errs, 2, "%v", m.errs)
		late := m.WatchChanges("/late/", nil)
		time.Sleep(time.Second)
		require.ErrorIs(t, late.Snapshot().Err, rpctypes.ErrPermissionDenied)

		alpha.DenyMemberList.Store(false)
		time.Sleep(30 * time.Second)
		require.Len(t, m.Endpoints(), 3)
		later := m.WatchChanges("/later/", nil)
		time.Sleep(time.Second)
		require.NoError(t, later.Snapshot().Err)
	})
}

func TestOneMemberWithOldRevisionIsIgnored(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		alpha := testcluster.StartFake(t, 2)
		for value := range uint64(10) {
			alpha.Put(checkpointKey, encode(value))
		}
		alpha.Members[1].RevisionLag.Store(5)
		m := start(t, fakeConfig(alpha, guard.Options{}))
		time.Sleep(time.Minute + time.Second/2)
		require.NoError(t, m.view().Err)
		// Whenever m1 answers a probe with an old revision, the next probe goes to the watched member, which shows that the cluster has not
		// gone back. So half of the 60 probes have each outcome.
		require.Equal(t, uint64(30), m.probes(guard.ProbePast))
		require.Equal(t, uint64(30), m.probes(guard.ProbeComplete))
		require.Zero(t, m.services.Snapshot().History)

		alpha.Members[0].DropProgress.Store(true)
		time.Sleep(10 * time.Second)
		alpha.Members[0].DropProgress.Store(false)
		time.Sleep(time.Second)
		v := m.view()
		require.ErrorIs(t, v.Err, guard.ErrRevisionWentBack)
		var op *guard.OpError
		require.ErrorAs(t, v.Err, &op)
		require.Equal(t, "http://m1", op.Endpoint)
		require.Equal(t, "http://m0", v.Endpoint, "rather the one in quarantine")
		require.Equal(t, uint64(9), v.Checkpoints["backup"])
	})
}
