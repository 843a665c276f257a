package cluster

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/harness/internal/model/delivery"
)

func TestTailLimitsReadOfLargeRange(t *testing.T) {
	large := string(make([]byte, 600<<10))
	w := &Workload{Keys: map[string]string{"/a/1": large, "/a/2": large, "/a/3": large, "/b/1": large}}
	c := &Cluster{ledger: &Ledger{workload: w}, initialKeys: []string{"/a/1", "/a/2", "/a/3", "/b/1"}}
	require.Equal(t, "/a/2", c.tailStart(delivery.Range{Key: "/a/", End: "/a0"}))
	require.Equal(t, "/b/", c.tailStart(delivery.Range{Key: "/b/", End: "/b0"}))
	require.Equal(t, "/a/3", c.tailStart(delivery.Range{End: "\x00"}))
}
