package haproxy

import (
	"context"
	"fmt"
	"net"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/stormwatch/stormwatch/harness/internal/etcd/engine"
	"github.com/stormwatch/stormwatch/internal/testutil"
)

// dropTime is twice the time that HAProxy, with the shipped configuration, needs to stop using a failed member. HAProxy dropped a hung or
// isolated leader after about 6 s in the transcript of this command (HAProxy 2.6.12, etcd 3.7.4, two shared cores):
//
//	stormwatch try --exec 'etcdctl --endpoints {alpha} watch --prefix /' --restart --haproxy --transcript "cluster alpha 3; \
//	  2s for 15s LoseQuorum(alpha); 25s for 10s HangDisk(alpha/leader); 41s for 10s Isolate(alpha/leader)"
const dropTime = 12 * time.Second

func TestLearnerGetsClientsOnlyOncePromoted(t *testing.T) {
	testutil.Nightly(t)
	peers := []string{freeAddress(t), freeAddress(t)}
	voter := startMember(t, "http://"+freeAddress(t), peers[0], peers[:1])
	added, err := voter.client(t).MemberAddAsLearner(bounded(t), []string{"http://" + peers[1]})
	require.NoError(t, err)
	learner := startMember(t, "http://"+freeAddress(t), peers[1], peers, "--initial-cluster-state", "existing")
	learner.awaitOutput(t, etcdIsReady)

	proxy := fillIn(t, learner.address, voter.address, voter.address).start(t)
	proxy.awaitOutput(t, "Server etcd/m1 is DOWN")
	for range 10 {
		_, err := proxy.client(t).Put(bounded(t), "key", "value")
		require.NoError(t, err)
	}

	admin := voter.client(t)
	testutil.Eventually(t, "the promotion", func() bool {
		_, err := admin.MemberPromote(bounded(t), added.Member.ID)
		return err == nil
	})
	proxy.awaitOutput(t, "Server etcd/m1 is UP")
}

func TestSecondCopyCannotShareAPort(t *testing.T) {
	testutil.Nightly(t)
	own := startSingle(t, freeAddress(t))
	other := startSingle(t, freeAddress(t))
	file := fillIn(t, own.address, own.address, own.address)
	proxy := file.start(t)

	file.replace(own.address, other.address)
	file.spawn(t).awaitOutput(t, "cannot bind socket")
	// Give the second HAProxy its own client port, so that it shares only the health check port with the first.
	file.replace(file.address, freeAddress(t))
	file.spawn(t).awaitOutput(t, "cannot bind socket")

	for range 10 {
		require.Equal(t, memberID(t, own.client(t)), memberID(t, proxy.client(t)))
	}
}

// requireWatchMoves opens a watch through HAProxy, calls meanwhile, and freezes the watched member. The watch must get the next update.
func requireWatchMoves(t *testing.T, proxy *server, members []*server, config clientv3.Config, meanwhile func()) {
	watch := proxy.connect(t, config).Watch(t.Context(), "key", clientv3.WithCreatedNotify(), clientv3.WithRev(1))
	created := <-watch
	require.NoError(t, created.Err())

	var watched *server
	var healthy *clientv3.Client
	for _, m := range members {
		client := m.connect(t, config)
		if memberID(t, client) == created.Header.MemberId {
			watched = m
		} else {
			healthy = client
		}
	}

	meanwhile()
	watched.freeze(t)
	testutil.Eventually(t, "a put", func() bool {
		// Each attempt needs a timeout, because a put that is forwarded to a frozen leader never gets a response.
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		_, err := healthy.Put(ctx, "key", "value")
		return err == nil
	})

	select {
	case update := <-watch:
		require.NotEmpty(t, update.Events, update.Err())
	case <-time.After(dropTime):
		t.Fatal("the watch has stayed on the frozen member")
	}
}

func fileFor(t *testing.T, members []*server) *shippedFile {
	return fillIn(t, members[0].address, members[1].address, members[2].address)
}

func TestWatchIsProtectedAfterAReload(t *testing.T) {
	testutil.Nightly(t)
	t.Run("the watch leaves a frozen member after a new HAProxy process takes over", func(t *testing.T) {
		members := startCluster(t, "http", noFlags)
		file := fileFor(t, members)
		proxy := file.start(t)

		requireWatchMoves(t, proxy, members, clientv3.Config{}, func() {
			file.spawn(t, "-sf", fmt.Sprint(proxy.Pid))
			proxy.awaitOutput(t, "Proxy etcd stopped")
		})
	})

	t.Run("the watch leaves a frozen member after a reload in master-worker mode", func(t *testing.T) {
		members := startCluster(t, "http", noFlags)
		proxy := fileFor(t, members).start(t, "-W")

		requireWatchMoves(t, proxy, members, clientv3.Config{}, func() {
			testutil.Eventually(t, "the reload", func() bool {
				if strings.Contains(proxy.output(t), "Reloading") {
					return true
				}
				// Send the reload signal repeatedly, because HAProxy's master process ignores it while starting.
				require.NoError(t, proxy.Signal(syscall.SIGUSR2))
				return false
			})
			proxy.awaitOutput(t, "Proxy etcd stopped")
		})
	})
}

func TestWatchIsProtectedWithSeparateHTTPPorts(t *testing.T) {
	testutil.Nightly(t)
	members := startCluster(t, "http", func() []string { return []string{"--listen-client-http-urls", "http://" + freeAddress(t)} })
	proxy := fileFor(t, members).start(t)

	requireWatchMoves(t, proxy, members, clientv3.Config{}, func() {})
	requireReadyFollowsQuorum(t, proxy, members)
}

// requireReadyFollowsQuorum requires that HAProxy considers the first member ready only while that member has a quorum. Without a quorum,
// HAProxy must still use the member, but not count it as ready.
func requireReadyFollowsQuorum(t *testing.T, proxy *server, members []*server) {
	isUp := func(server string) bool {
		output := proxy.output(t)
		return strings.LastIndex(output, server+" is UP") >= strings.LastIndex(output, server+" is DOWN")
	}

	require.NoError(t, members[0].Signal(syscall.SIGCONT))
	members[1].freeze(t)
	members[2].freeze(t)
	testutil.Eventually(t, "only m1 is used", func() bool { return !isUp("etcd/m2") && !isUp("etcd/m3") })
	testutil.Eventually(t, "m1 is used, but not ready", func() bool { return isUp("etcd/m1") && !isUp("ready/m1") })

	require.NoError(t, members[1].Signal(syscall.SIGCONT))
	testutil.Eventually(t, "m1 is ready", func() bool { return isUp("ready/m1") })
}

func enableAuth(t *testing.T, client *clientv3.Client) {
	ctx := bounded(t)
	_, err := client.UserAdd(ctx, "root", "secret")
	require.NoError(t, err)
	_, err = client.UserGrantRole(ctx, "root", "root")
	require.NoError(t, err)
	_, err = client.AuthEnable(ctx)
	require.NoError(t, err)
}

func TestChecksNeedNoLogin(t *testing.T) {
	testutil.Nightly(t)
	members := startCluster(t, "http", noFlags)
	enableAuth(t, members[0].client(t))

	requireReadyFollowsQuorum(t, fileFor(t, members).start(t), members)
}

func TestChecksNeedNoPermissionWithTLS(t *testing.T) {
	testutil.Nightly(t)
	certificates, err := engine.NewCertificatesFor(t.TempDir(), "alpha", "app")
	require.NoError(t, err)
	files := certificates.Files()
	members := startCluster(t, "https", func() []string {
		return []string{
			"--cert-file", files.Certificate, "--key-file", files.Key, "--trusted-ca-file", files.ClientAuthority, "--client-cert-auth",
		}
	})

	admin := members[0].connect(t, clientv3.Config{TLS: certificates.Client()})
	_, err = admin.UserAdd(bounded(t), "app", "secret")
	require.NoError(t, err)
	enableAuth(t, admin)

	o := Options{Dir: t.TempDir()}
	o.Certificate, o.Key, o.CA, err = certificates.ClientFiles()
	require.NoError(t, err)
	require.NoError(t, writeFiles(o))
	file := fileFor(t, members)
	file.replace("# default-server", "default-server", "/etc/etcd", o.Dir)

	requireReadyFollowsQuorum(t, file.start(t), members)
}

func TestMembersFollowDNS(t *testing.T) {
	testutil.Nightly(t)
	first := startSingle(t, freeAddress(t))
	port := portOf(first.address)
	second := startSingle(t, "127.0.0.2:"+port)
	file := fillIn(t, "m1.etcd.test:"+port, "m2.etcd.test:"+port, "m3.etcd.test:"+port)

	// HAProxy must start although only the host name of m1 resolves.
	file.dns.hosts.Store("m1.etcd.test.", [4]byte{127, 0, 0, 1})
	proxy := file.start(t)
	require.Equal(t, memberID(t, first.client(t)), memberID(t, proxy.client(t)))

	// The host name of m1 moves to another address, and the host name of m2 begins to resolve. HAProxy must follow both changes.
	file.dns.hosts.Store("m1.etcd.test.", [4]byte{127, 0, 0, 2})
	file.dns.hosts.Store("m2.etcd.test.", [4]byte{127, 0, 0, 2})
	for _, backend := range []string{"etcd", "ready", "alive"} {
		proxy.awaitOutput(t, backend+"/m1 changed its IP from 127.0.0.1 to 127.0.0.2")
		proxy.awaitOutput(t, backend+"/m2 changed its IP")
	}
	require.Equal(t, memberID(t, second.client(t)), memberID(t, proxy.client(t)))

	// The DNS server forgets the names and then stops responding. HAProxy must keep the last addresses, for longer than its default of 30
	// s.
	const defaultHold = 30 * time.Second
	file.dns.hosts.Clear()
	proxy.requireNoDrop(t, defaultHold)
	file.dns.silent.Store(true)
	proxy.requireNoDrop(t, dropTime)
	require.Equal(t, memberID(t, second.client(t)), memberID(t, proxy.client(t)))
}

func TestTooManyConnectionsDropNoMember(t *testing.T) {
	testutil.Nightly(t)
	member := startSingle(t, freeAddress(t))
	proxy := fillIn(t, member.address, member.address, member.address).start(t)
	client := proxy.client(t)
	id := memberID(t, client)

	const globalLimit = 2000
	for range globalLimit {
		c, err := net.Dial("tcp", proxy.address)
		require.NoError(t, err)
		t.Cleanup(func() { _ = c.Close() })
	}

	proxy.requireNoDrop(t, dropTime)
	require.Equal(t, id, memberID(t, client))
}
