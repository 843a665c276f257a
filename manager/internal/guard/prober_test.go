package guard

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"
)

func TestDeliveredComparesReaderWithProbe(t *testing.T) {
	// At revision 10 the watch had the keys a, b and c. A probe then read the prefix from another member at revision 20. In the first case
	// the probe found that a key was deleted, and in the second that a key was written at revision 15.
	deleted := probe{since: 10, result: result{at: 20, count: 2}}
	written := probe{since: 10, result: result{at: 20, count: 4, newest: 15}}
	for _, c := range []struct {
		name     string
		probe    probe
		revision int64
		held     map[string]int64
		want     bool
	}{
		{"is behind a probe that found a deletion if no event has arrived", deleted, 10, map[string]int64{"a": 4, "b": 5, "c": 6}, false},
		{"has caught up once the deletion that the probe found has arrived", deleted, 12, map[string]int64{"a": 4, "b": 5}, true},
		{
			"is behind if its revision has advanced but it still has the deleted key",
			deleted, 12,
			map[string]int64{"a": 4, "b": 5, "c": 6},
			false,
		},
		{
			"is behind if a new key has arrived but it still has the deleted key",
			deleted, 12,
			map[string]int64{"a": 4, "b": 5, "c": 6, "d": 12},
			false,
		},
		{"has caught up once its revision is past the revision of the probe", deleted, 21, map[string]int64{"a": 21}, true},
		{
			"is behind one revision before the write that the probe found",
			written, 14,
			map[string]int64{"a": 4, "b": 5, "c": 6, "d": 14},
			false,
		},
		{
			"has caught up once the write that the probe found has arrived",
			written, 15,
			map[string]int64{"a": 4, "b": 5, "c": 6, "d": 15},
			true,
		},
	} {
		t.Run(c.name, func(t *testing.T) {
			p := &position{reached: c.revision, values: make(map[string]Value)}
			for key, revision := range c.held {
				p.values[key] = Value{ModRevision: revision}
			}
			a := &attachment{reader: &reader{position: p}}
			require.Equal(t, c.want, a.delivered(c.probe))
		})
	}
}

// BenchmarkProbe measures the two kinds of probe: a read of the whole prefix, and a read of one key. It first writes values of 1 kB to the
// etcd whose address is in the environment variable ENDPOINT.
// These are milliseconds for a read of the whole prefix, by etcd version, on a single member and two idle cores:
//
//	   keys   3.4.23   3.5.21   3.6.17   3.7.4   one key, any version
//	    100      1.4      1.1      1.3     0.9   0.8 to 0.9
//	  1,000      2.3      2.7      3.8     1.3   0.7 to 0.9
//	 10,000       19       22       27     3.7   0.6 to 1.7
//	 50,000       95       90      101      15   0.5 to 0.8
//	100,000      168      208      179      30   0.7 to 0.8
//
// The member ran in Stormwatch's lab, so the times include the lab's proxy. Run these in two terminals, the second in this folder:
//
//	stormwatch lab --clusters alpha --members 1 --etcd 3.5.21
//	ENDPOINT=127.0.0.1:23791 go test -run '^$' -bench Probe -benchtime 20x
func BenchmarkProbe(b *testing.B) {
	endpoint := os.Getenv("ENDPOINT")
	if endpoint == "" {
		b.Skip("it needs an etcd, such as ENDPOINT=127.0.0.1:2379")
	}
	client, err := clientv3.New(clientv3.Config{Endpoints: []string{endpoint}})
	require.NoError(b, err)
	defer client.Close()
	const prefix, atOnce = "/stormwatch-benchmark/", 100
	value := strings.Repeat("x", 1000)
	written := 0
	defer func() {
		_, err := client.Delete(b.Context(), prefix, clientv3.WithPrefix())
		require.NoError(b, err)
	}()
	for _, keys := range []int{100, 1000, 10_000, 50_000, 100_000} {
		var revision int64
		for ; written < keys; written += atOnce {
			var puts []clientv3.Op
			for i := range atOnce {
				puts = append(puts, clientv3.OpPut(fmt.Sprintf("%s%d", prefix, written+i), value))
			}
			resp, err := client.Txn(b.Context()).Then(puts...).Commit()
			require.NoError(b, err)
			revision = resp.Header.Revision
		}
		for kind, brief := range map[string]bool{"compare": false, "brief": true} {
			q := query{watch: &Watch{prefix: prefix}, since: revision, result: result{brief: brief}}
			b.Run(fmt.Sprintf("%s/%d", kind, keys), func(b *testing.B) {
				for b.Loop() {
					_, err := pb.NewKVClient(client.ActiveConnection()).Range(b.Context(), q.request())
					require.NoError(b, err)
				}
			})
		}
	}
}
