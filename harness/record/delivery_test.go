package record

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/harness/internal/model/delivery"
)

// A view that never showed a key becomes correct again once that key is deleted. For a manager without a view, an undelivered update
// therefore counts as having arrived at the time when its key is deleted.
func TestDeletionSupersedesUndeliveredUpdate(t *testing.T) {
	r, a, b := Empty(), Subject{Name: "a"}, Subject{Name: "b"}
	r.Deliveries = map[string]*delivery.Log{"alpha": {Follows: []delivery.FollowPeriod{{
		Range: delivery.Range{Key: "/", End: "0"},
		To:    delivery.Never,
	}}}}
	r.Commits = []Commit{
		{At: time.Second, Cluster: "alpha", Subject: a, Value: "1", Revision: 2, Key: "/a"},
		{At: time.Second, Cluster: "alpha", Subject: b, Value: "1", Revision: 3, Key: "/b"},
		{At: 2 * time.Second, Cluster: "beta", Subject: b, Revision: 2},
		{At: 3 * time.Second, Cluster: "alpha", Subject: a, Revision: 4},
	}
	for i, want := range []time.Duration{3 * time.Second, delivery.Never} {
		at, _ := r.Arrivals("alpha")(r.Commits[i])
		require.Equal(t, want, at)
	}
}
