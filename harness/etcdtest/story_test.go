package etcdtest_test

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/stormwatch/stormwatch/harness/etcdtest"
	"github.com/stormwatch/stormwatch/internal/testutil"
)

func putManyKeys(_ *testing.T, etcd *etcdtest.Cluster) {
	for i := range 500 {
		etcd.Put(fmt.Sprint("/n", i), "secret")
	}
}

func retryWithNewLeases(t *testing.T, etcd *etcdtest.Cluster) {
	client := etcd.Client()
	for range 50 {
		lease := must(client.Grant(t.Context(), 10)).ID
		key := fmt.Sprintf("/lock/%x", lease)
		must(client.Put(t.Context(), key, "secret", clientv3.WithLease(lease)))
		watchBriefly(t, client, key)
		must(client.Revoke(t.Context(), lease))
	}
}

func reopenInBursts(t *testing.T, etcd *etcdtest.Cluster) {
	client := etcd.Client()
	for range 20 {
		for range 5 {
			watchBriefly(t, client, "/k")
		}
		etcd.Put("/k", "secret")
		time.Sleep(5 * time.Second)
	}
}

func watchBriefly(t *testing.T, client *clientv3.Client, key string) {
	ctx, cancel := context.WithTimeout(t.Context(), 100*time.Millisecond)
	defer cancel()
	drain(client.Watch(ctx, key))
}

func TestRepeatedLinesAreFolded(t *testing.T) {
	testutil.SkipIfShort(t)
	for _, c := range []struct {
		name, want string
		body       chaosBody
	}{
		{"puts of 500 keys fold into one line", `/n499 .*\(the last of 500 since `, putManyKeys},
		{"50 retries with new leases fold into one round", `/lock/\w+ .*\(the last of 50 since `, retryWithNewLeases},
		{"100 watches that are opened in bursts fold into one line", `/k .*\(the last of 100 since `, reopenInBursts},
	} {
		body := func(t *testing.T, etcd *etcdtest.Cluster) {
			c.body(t, etcd)
			t.Fail()
		}
		for name, run := range map[string]func(*testing.T, chaosBody, ...etcdtest.Options){"Run": etcdtest.Run, "Chaos": etcdtest.Chaos} {
			t.Run(name+"-"+c.name, func(t *testing.T) {
				if isChild() {
					run(t, body, etcdtest.Options{Members: 1})
					return
				}
				output := runChild(t, t.Name())
				require.Less(t, strings.Count(output, "\n"), 30)
				require.Regexp(t, c.want, output)
				require.NotContains(t, output, "secret")
			})
		}
	}
}

func TestStoryShowsWatchesThatTheClientEnds(t *testing.T) {
	if !inChild(t, "FAIL", `0\.100s +client 1 +watch ends +cancelled by the client`, `1\.000s .*watch stream ends +closed by the client`) {
		return
	}
	etcdtest.Chaos(t, func(t *testing.T, etcd *etcdtest.Cluster) {
		client := etcd.Client()
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		client.Watch(ctx, "/long")
		watchBriefly(t, client, "/brief")
		time.Sleep(2 * time.Second)
		t.Fail()
	})
}

func TestStoryShowsWhenAFailedWriteWasApplied(t *testing.T) {
	for kind, want := range map[string]string{
		"lost":     `0\.000s .*FAULT: response lost \(applied at revision 2\)`,
		"deadline": `0\.000s .*timeout \(applied at revision 2\).*\n +7\.000s .*Put /k +etcdserver: request timed out`,
		"delayed":  `0\.300s .*Put /k +arrives late: applied at revision 2`,
	} {
		t.Run(kind, func(t *testing.T) {
			if !inChild(t, "FAIL", want) {
				return
			}
			etcdtest.Chaos(t, func(t *testing.T, etcd *etcdtest.Cluster) {
				_, err := etcd.Client().Put(t.Context(), "/k", "v")
				time.Sleep(time.Second)
				require.NoError(t, err)
			}, only(kind, 2))
		})
	}
}
