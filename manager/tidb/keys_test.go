package tidb

import (
	"encoding/binary"
	"maps"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/manager"
	"github.com/stormwatch/stormwatch/manager/internal/feed"
	"github.com/stormwatch/stormwatch/manager/internal/guard"
)

// topologyAt returns a guard.Change that writes keys, whose names are relative to topologyPrefix. history is the number of restores so far.
func topologyAt(history int, keys map[string]guard.Value) guard.Change {
	all := guard.Change{Status: guard.Snapshot{History: history}, Keys: make(map[string]*guard.Value)}
	for key, value := range keys {
		all.Keys[topologyPrefix+key] = &value
	}
	return all
}

// checkpointAt returns a guard.Change that sets the checkpoint of the backup task named "t" to value.
func checkpointAt(history int, value uint64, created, revision int64) guard.Change {
	return guard.Change{Status: guard.Snapshot{History: history}, Keys: map[string]*guard.Value{checkpointPrefix + "t/central_global": {
		Value: string(binary.BigEndian.AppendUint64(nil, value)), CreateRevision: created, ModRevision: revision,
	}}}
}

func liveBackends(s *servers) []*Backend { return slices.Collect(maps.Values(s.live)) }

func TestParseIgnoresUnrelatedKeys(t *testing.T) {
	for key, want := range map[string]Backend{
		"/topology/tidb/10.0.0.1:4000/info":                    {Address: "10.0.0.1:4000"},
		"/topology/tidb/[::1]:4000/info":                       {Address: "[::1]:4000"},
		"/keyspaces/tidb/ks/topology/tidb/10.0.0.1:4000/info":  {Address: "10.0.0.1:4000", Keyspace: "ks"},
		"/topology/tidb/10.0.0.1:4000/ttl":                     {},
		"/topology/tidb/10.0.0.1:4000/other":                   {},
		"/topology/tidb/10.0.0.1:4000/info/more":               {},
		"/topology/tidb/10.0.0.1:4000":                         {},
		"/topology/tidb//info":                                 {},
		"/keyspaces/tidb//topology/tidb/10.0.0.1:4000/info":    {},
		"/keyspaces/tidb/a/b/topology/tidb/10.0.0.1:4000/info": {},
	} {
		backend, err := parseBackend(guard.Change{Keys: map[string]*guard.Value{key: {Value: "{}"}}}, key)
		require.NoError(t, err)
		if want.Address == "" {
			require.Nil(t, backend, key)
			continue
		}
		require.Equal(t, want, *backend, key)
	}
	for key, ours := range map[string]bool{
		"nightly_1/central_global": true,
		"nightly_1/store/5":        false,
		"a/b/central_global":       false,
		"central_global":           false,
	} {
		key = checkpointPrefix + key
		checkpoint, err := parseCheckpoint(guard.Change{Keys: map[string]*guard.Value{key: {Value: "12345678"}}}, key)
		require.NoError(t, err)
		require.Equal(t, ours, checkpoint != nil, key)
	}
}

func TestMalformedServerInfoKeepsPreviousValue(t *testing.T) {
	servers := newServers()
	keys := map[string]guard.Value{"a:1/ttl": {ModRevision: 1, CreateRevision: 1}}
	take := func(info string, created, revision int64) (live []*Backend, refused []*MalformedError) {
		keys["a:1/info"] = guard.Value{Value: info, ModRevision: revision, CreateRevision: created}
		refused = servers.update("alpha", topologyAt(0, keys), feed.Edits[Backend]{})
		return liveBackends(servers), refused
	}
	live, refused := take(`{"version":"1"}`, 2, 2)
	require.Empty(t, refused)
	require.Equal(t, "1", live[0].Version)
	live, refused = take(`{"version`, 2, 3)
	require.Len(t, refused, 1)
	require.Equal(t, int64(3), refused[0].Revision)
	require.Equal(t, "1", live[0].Version)
	live, refused = take(`{"version`, 2, 3)
	require.Empty(t, refused, "it is refused once")
	require.Len(t, live, 1)
	live, _ = take(`{"version`, 5, 5)
	require.Empty(t, live, "the key was recreated")
}

func TestBackendAgeIgnoresCheckpointWatch(t *testing.T) {
	now := time.Now()
	m := &Manager{cfg: Config{Keyspaces: true}}
	require.True(t, m.backendsProven(manager.View{}).IsZero(), "nothing is proven at first")
	v := manager.View{Prefixes: map[string]guard.Snapshot{
		topologyPrefix:   {Endpoint: "m1", Proven: now.Add(2)},
		keyspacePrefix:   {Endpoint: "m1", Proven: now.Add(1)},
		checkpointPrefix: {Endpoint: "m1", Proven: now},
	}}
	require.Equal(t, now.Add(1), m.backendsProven(v), "the older proof counts, the checkpoints' proof does not")
	v.Prefixes[keyspacePrefix] = guard.Snapshot{Proven: now.Add(1)}
	require.True(t, m.backendsProven(v).IsZero(), "who is attached to no member proves nothing")
}

func TestNothingIsCurrentOnceAnotherWatchFindsRestore(t *testing.T) {
	m := &Manager{clusters: make(map[string]*cluster)}
	f := &follower{manager: m, cluster: "alpha", key: checkpointPrefix + "t/central_global"}
	v := manager.View{Prefixes: map[string]guard.Snapshot{topologyPrefix: {Endpoint: "m1", Proven: time.Now()}}}
	m.update(feed.Change[manager.View]{
		Cluster: "alpha",
		Status:  v,
		Keys:    map[string]feed.Edits[guard.Value]{checkpointPrefix: checkpointAt(0, 100, 1, 1).Keys},
		Latest:  func() manager.View { return v },
	})
	require.NotNil(t, f.read().valid)
	require.NotZero(t, m.backendsProven(v))

	v.Prefixes["/other/"] = guard.Snapshot{History: 1}
	require.Nil(t, f.read().valid)
	require.Zero(t, m.backendsProven(v))
}

// After a restore from a backup, etcd reuses revisions for different writes. So a key must be parsed again after a restore, even if its
// ModRevision is unchanged.
func TestValuesReparsedAfterRestore(t *testing.T) {
	servers, tasks := newServers(), newValues(parseCheckpoint)
	read := func(history int, version string, checkpoint uint64) {
		watched := topologyAt(history, map[string]guard.Value{
			"a:1/ttl":  {ModRevision: 1, CreateRevision: 1},
			"a:1/info": {Value: `{"version":"` + version + `"}`, ModRevision: 9, CreateRevision: 2},
		})
		require.Empty(t, servers.update("alpha", watched, feed.Edits[Backend]{}))
		require.Equal(t, version, liveBackends(servers)[0].Version)
		require.Empty(t, tasks.update("alpha", checkpointAt(history, checkpoint, 1, 9)))
		require.Equal(t, Checkpoint{Value: checkpoint, Revision: 9, Created: 1, History: history},
			*tasks.keys[checkpointPrefix+"t/central_global"].valid)
	}
	read(0, "2", 20)
	read(1, "1", 10)
}
