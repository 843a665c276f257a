package cluster

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"go.etcd.io/etcd/api/v3/mvccpb"

	"github.com/stormwatch/stormwatch/harness/bound"
	"github.com/stormwatch/stormwatch/harness/internal/model/delivery"
	"github.com/stormwatch/stormwatch/harness/internal/model/recorder"
	"github.com/stormwatch/stormwatch/harness/internal/model/runstate"
	"github.com/stormwatch/stormwatch/harness/record"
)

// A member that has fallen behind still shows deleted keys and lacks new ones. A read from such a member must not change which lock keys
// are recorded as existing.
func TestLaggingMemberDoesNotEndHolding(t *testing.T) {
	rec := recorder.New(bound.Production())
	o := holdingObserver{
		cluster: &Cluster{name: "alpha", run: &runstate.Run{Recorder: rec}}, live: map[string]*holding{}, gone: map[string]int64{},
	}
	m1, m2 := &Member{name: "m1"}, &Member{name: "m2"}
	kv := func(key string, created, lease int64) *mvccpb.KeyValue {
		return &mvccpb.KeyValue{Key: []byte(key), CreateRevision: created, Lease: lease}
	}
	standing := func() (keys []string) {
		rec.Look(func(r *record.Record) {
			for _, h := range r.Holdings {
				if h.To < 0 {
					keys = append(keys, h.Key)
				}
			}
		})
		return keys
	}
	take := func(from *Member, revision int64, kvs ...*mvccpb.KeyValue) {
		o.update(from, delivery.Range{Key: "/l/", End: "/l0"}, revision, kvs)
		<-time.After(time.Microsecond)
	}

	take(m1, 10, kv("/l/a", 5, 1), kv("/l/b", 7, 2))
	require.Equal(t, []string{"/l/a", "/l/b"}, standing())
	take(m2, 6, kv("/l/a", 5, 1)) // m2 lags at revision 6, before /l/b was created
	require.Equal(t, []string{"/l/a", "/l/b"}, standing())
	o.update(m1, delivery.Range{Key: "/other"}, 11, nil) // a read of another range must not affect the keys under /l/
	require.Equal(t, []string{"/l/a", "/l/b"}, standing())
	take(m1, 12, kv("/l/b", 7, 2))
	require.Equal(t, []string{"/l/b"}, standing())
	take(m2, 10, kv("/l/a", 5, 1), kv("/l/b", 7, 2)) // m2 lags at revision 10, before /l/a was deleted
	require.Equal(t, []string{"/l/b"}, standing())
	take(m2, 20, kv("/l/b", 18, 2)) // /l/b was deleted, and created again at revision 18
	require.Equal(t, []string{"/l/b"}, standing())
	o.rewind(m1, 8) // the cluster was restored from a backup of revision 8
	require.Empty(t, standing())
	take(m1, 8, kv("/l/a", 5, 1), kv("/l/b", 7, 2))
	require.Equal(t, []string{"/l/a", "/l/b"}, standing())

	rec.Look(func(r *record.Record) {
		require.Len(t, r.Holdings, 5)
		require.Equal(t, []any{"m1", int64(12), int64(1)}, []any{r.Holdings[0].Member, r.Holdings[0].Gone, r.Holdings[0].Lease})
		require.Equal(t, []any{"m2", int64(20), int64(7)}, []any{r.Holdings[1].Member, r.Holdings[1].Gone, r.Holdings[1].Created})
		require.Equal(t, int64(18), r.Holdings[2].Created)
	})
}
