package tidb_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/fakes/tidb"
	"github.com/stormwatch/stormwatch/harness"
)

func TestFactsDecodesKeys(t *testing.T) {
	const task, server = "/tidb/br-stream/checkpoint/backup/", "/topology/tidb/10.0.0.1:4000/"
	checkpoint := string([]byte{0, 0, 0, 0, 0, 0, 1, 2})
	info := `{"version":"8.5.0","start_timestamp":1795000001}`
	for name, c := range map[string]struct {
		values map[string]string
		want   harness.Facts
	}{
		"no keys give an empty view": {nil, harness.Facts{}},
		"a server with an info key and a ttl key is listed": {
			map[string]string{server + "info": info, server + "ttl": "1"}, backend("1795000001"),
		},
		"a server without a ttl key is ignored":            {map[string]string{server + "info": info}, harness.Facts{}},
		"a server without an info key is ignored":          {map[string]string{server + "ttl": "1"}, harness.Facts{}},
		"a server whose info is not valid JSON is ignored": {map[string]string{server + "info": "{", server + "ttl": "1"}, harness.Facts{}},
		"a global checkpoint is decoded from eight big-endian bytes": {
			map[string]string{task + "central_global": checkpoint}, harness.Facts{{Kind: tidb.Checkpoint, Name: "backup"}: "258"},
		},
		"a checkpoint of seven bytes is ignored":      {map[string]string{task + "central_global": checkpoint[1:]}, harness.Facts{}},
		"the checkpoint of a single store is ignored": {map[string]string{task + "store/1": checkpoint}, harness.Facts{}},
		"a key under TiProxy's prefix is ignored": {
			map[string]string{"/topology/tiproxy/10.0.0.9:6000/info": info}, harness.Facts{},
		},
		"the servers' prefix without an address is ignored": {map[string]string{"/topology/tidb/": info}, harness.Facts{}},
	} {
		t.Run(name, func(t *testing.T) { require.Equal(t, c.want, tidb.Workload().Facts(c.values)) })
	}
}

func backend(value string) harness.Facts {
	return harness.Facts{{Kind: tidb.Backend, Name: "10.0.0.1:4000"}: value}
}
