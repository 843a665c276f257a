package etcdtest_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/harness/etcdtest"
	"github.com/stormwatch/stormwatch/harness/fault"
	"github.com/stormwatch/stormwatch/internal/testutil"
)

func TestStoryNamesTheMemberOfEachMessage(t *testing.T) {
	testutil.SkipIfShort(t)
	if !isChild() {
		output := runChild(t, t.Name())
		for _, line := range []string{
			`LeaseGrant +ok`, `LeaseKeepAlive +TTL`, `Watch /k +created`, `event /k +PUT`,
			`Range /silent +no response`, `Watch /silent +no response`, `LeaseKeepAlive +no response`,
		} {
			require.Regexp(t, "client 1 on m2 +"+line, output)
		}
		require.Regexp(t, `Range /any .*\(the last of 30 since \S+, on m1, m2, m3\)`, output)
		return
	}

	etcdtest.Chaos(t, func(t *testing.T, etcd *etcdtest.Cluster) {
		read := reader(etcd.Client(), "/any")
		for range 30 {
			read()
			time.Sleep(time.Millisecond)
		}

		member := etcd.Cluster().Member("m2")
		client := etcd.Client(member)
		lease := must(client.Grant(t.Context(), 60)).ID
		must(client.KeepAliveOnce(t.Context(), lease))
		events := client.Watch(t.Context(), "/k")
		etcd.Put("/k", "v")
		<-events

		etcd.Inject(fault.HalfOpen(member))
		go client.Get(t.Context(), "/silent")
		go client.Watch(t.Context(), "/silent")
		go client.KeepAliveOnce(t.Context(), lease)
		time.Sleep(time.Second)
		t.Fail()
	}, etcdtest.Options{Members: 3, TLS: true})
}

func TestStoryNamesTheMemberOfAFault(t *testing.T) {
	testutil.SkipIfShort(t)
	if !isChild() {
		for name, want := range map[string]string{
			"hung-leader@event":           `alpha/m2 +FAULT: the disk of the leader hangs`,
			"no-progress@event":           `alpha/m2 +FAULT: progress is dropped`,
			"no-quorum@event":             `alpha +FAULT: the quorum is lost \(m\d, m\d are down\)`,
			"leader-moves@LeaseKeepAlive": `alpha +FAULT: the leadership moves \(from m\d to m\d\)`,
		} {
			require.Regexp(t, want, runChild(t, "^"+t.Name()+"$/^"+name+"$"))
		}
		return
	}

	etcdtest.Chaos(t, func(t *testing.T, etcd *etcdtest.Cluster) {
		client := etcd.Client(etcd.Cluster().Member("m2"))
		client.Watch(t.Context(), "/k")
		etcd.Put("/k", "v")
		must(client.KeepAlive(t.Context(), 1))
		time.Sleep(5 * time.Second)
		require.False(t, etcd.Faulted())
	}, etcdtest.Options{Members: 3})
}
