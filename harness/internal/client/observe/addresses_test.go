package observe

import (
	"testing"

	"github.com/stretchr/testify/require"
	"go.etcd.io/etcd/api/v3/mvccpb"
)

func TestOnlyAReturnedKeyNeedsItsAddress(t *testing.T) {
	const addr = "10.0.0.1:80"
	type keys = []*mvccpb.KeyValue
	kv := func(key string, created, version int64, value string) *mvccpb.KeyValue {
		return &mvccpb.KeyValue{Key: []byte(key), CreateRevision: created, Version: version, Value: []byte(value)}
	}
	first := keys{kv("/a", 1, 1, "http://"+addr)}

	for name, c := range map[string]struct {
		history []keys
		want    []string
	}{
		"it returns empty":                    {[]keys{first, nil, {kv("/a", 5, 1, "")}}, []string{"/a"}},
		"it returns empty between two calls":  {[]keys{first, {kv("/a", 5, 1, "")}}, []string{"/a"}},
		"it is put again, and is still empty": {[]keys{first, {kv("/a", 5, 1, "")}, {kv("/a", 5, 2, "")}}, []string{"/a"}},
		"it returns with the address":         {[]keys{first, nil, {kv("/a", 5, 1, addr)}}, nil},
		"it gets the address later":           {[]keys{first, {kv("/a", 5, 1, "")}, {kv("/a", 5, 2, addr)}}, nil},
		"it changes without a loss":           {[]keys{first, {kv("/a", 1, 2, "draining")}}, nil},
		"it is put twice between two calls":   {[]keys{first, {kv("/a", 5, 2, "")}}, []string{"/a"}},
		"it returns as it was":                {[]keys{first, {kv("/a", 1, 2, "draining")}, {kv("/a", 5, 1, "draining")}}, nil},
		"it changes, and then returns empty":  {[]keys{first, {kv("/a", 1, 2, "draining")}, {kv("/a", 5, 1, "")}}, []string{"/a"}},
		"its first value had no address":      {[]keys{{kv("/a", 1, 1, "")}, {kv("/a", 1, 2, addr)}, {kv("/a", 5, 1, "")}}, nil},
		"another key has no address":          {[]keys{first, {kv("/b", 5, 1, "")}}, nil},
		"it is named after its lease": {
			[]keys{{kv("/694d7a0c5f1e2b03", 1, 1, addr)}, {kv("/694d7a0c5f1e2b09", 5, 1, "")}}, []string{"/694d7a0c5f1e2b09"},
		},
		"a similar key is added beside it": {[]keys{{kv("/1000", 1, 1, addr), kv("/1001", 2, 1, "")}}, nil},
	} {
		t.Run(name, func(t *testing.T) {
			var a Addresses
			var lacking []string
			for _, now := range c.history {
				lacking = a.Lacking(addr, now)
			}
			require.Equal(t, c.want, lacking)
		})
	}
}
