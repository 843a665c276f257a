package tidb

import (
	"encoding/binary"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/manager/internal/feed"
	"github.com/stormwatch/stormwatch/manager/internal/guard"
)

// FuzzCheckpoint writes two arbitrary values to an arbitrary key. The parser must accept only 8-byte values, and only under the checkpoint
// key of a task whose name has no slash.
func FuzzCheckpoint(f *testing.F) {
	f.Add("/tidb/br-stream/checkpoint/backup/central_global", []byte{0, 0, 0, 0, 0, 0, 0, 1}, []byte{0, 0, 0, 0, 0, 0, 0, 2})
	f.Add("/tidb/br-stream/checkpoint/backup/central_global", []byte("seven b"), []byte{})
	f.Add("/tidb/br-stream/checkpoint//central_global", []byte("12345678"), []byte("1234567"))
	f.Add("/tidb/br-stream/checkpoint/a/b/central_global", []byte("12345678"), []byte("12345678"))
	f.Add("/tidb/br-stream/checkpoint/central_global", []byte("12345678"), []byte("12345678"))
	f.Add("/elsewhere/backup/central_global", []byte("12345678"), []byte("12345678"))
	f.Fuzz(func(t *testing.T, key string, first, second []byte) {
		tasks := newValues(parseCheckpoint)
		task, below := strings.CutPrefix(key, checkpointPrefix)
		task, global := strings.CutSuffix(task, checkpointSuffix)
		ok := below && global && task != "" && !strings.Contains(task, "/")
		var newest uint64
		shown := false
		for i, value := range [][]byte{first, second} {
			refused := tasks.update("alpha", guard.Change{Keys: map[string]*guard.Value{
				key: {Value: string(value), CreateRevision: 1, ModRevision: int64(i + 1)},
			}})
			good := ok && len(value) == 8
			require.Equal(t, ok && !good, len(refused) == 1)
			if good {
				shown, newest = true, binary.BigEndian.Uint64(value)
			}
			require.Equal(t, shown, tasks.keys[key].valid != nil)
			if shown {
				require.Equal(t, newest, tasks.keys[key].valid.Value)
				require.Equal(t, !good, tasks.keys[key].malformed != nil)
			}
		}
		tasks.update("alpha", guard.Change{Keys: map[string]*guard.Value{key: nil}})
		require.Empty(t, tasks.keys)
	})
}

// FuzzTopology writes an arbitrary value to an arbitrary key, and then deletes all keys. The write must not change which TiDB servers are
// listed, and the deletion must leave no state behind.
func FuzzTopology(f *testing.F) {
	f.Add(topologyPrefix+"a:1/info", []byte(`{"version":"1","labels":{"zone":"a"}}`))
	f.Add(topologyPrefix+"a:1/ttl", []byte("1700000000000000000"))
	f.Add(keyspacePrefix+"ks"+topologyPrefix+"a:1/info", []byte(`{"status_port":-1}`))
	f.Add(keyspacePrefix+"/topology/tidb/a:1/info", []byte(`{}`))
	f.Add(keyspacePrefix+"ks/owner", []byte(`null`))
	f.Add(topologyPrefix+"/info", []byte(`[]`))
	f.Fuzz(func(t *testing.T, key string, value []byte) {
		servers := newServers()
		server, isInfo := strings.CutSuffix(key, "/info")
		watched := guard.Change{Keys: map[string]*guard.Value{
			// A TiDB server is listed only if both its info key and its ttl key exist.
			server + "/info": {Value: "{}", CreateRevision: 1, ModRevision: 1},
			server + "/ttl":  {CreateRevision: 1, ModRevision: 1},
		}}
		servers.update("alpha", watched, feed.Edits[Backend]{})
		before := liveBackends(servers)
		watched.Keys[key] = &guard.Value{Value: string(value), CreateRevision: 1, ModRevision: 2}
		refused := servers.update("alpha", watched, feed.Edits[Backend]{})
		if !isInfo && len(refused) > 0 {
			t.Fatalf("read the value of a key that is not its business: %v", refused)
		}
		if live := liveBackends(servers); len(live) != len(before) || len(live) == 1 &&
			!strings.Contains(key, live[0].Address) {
			t.Fatalf("%q is shown as %+v, was %+v", key, live, before)
		}

		for key := range watched.Keys {
			watched.Keys[key] = nil
		}
		servers.update("alpha", watched, feed.Edits[Backend]{})
		require.Empty(t, servers.infos.keys)
		require.Empty(t, servers.up)
		require.Empty(t, servers.byAddress)
	})
}
