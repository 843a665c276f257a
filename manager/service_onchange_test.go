package manager_test

import (
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/harness/etcdtest"
	"github.com/stormwatch/stormwatch/manager"
	"github.com/stormwatch/stormwatch/manager/tidb"
)

func TestUnrelatedWritesQueueNoCallbacks(t *testing.T) {
	etcdtest.Run(t, func(t *testing.T, etcd *etcdtest.Cluster) {
		var last atomic.Pointer[tidb.View]
		last.Store(&tidb.View{})
		m, err := tidb.New(tidb.Config{OnChange: func(_ string, v tidb.View) {
			assert.LessOrEqual(t, len(v.Backends), len(last.Swap(&v).Backends)+1, "two new servers were merged")
			time.Sleep(time.Second)
		}})
		require.NoError(t, err)
		defer m.Close()
		service{m.Manager, t}.reload(serviceTarget(etcd))

		for range 120 {
			etcd.Put("/elsewhere", "")
			time.Sleep(time.Second / 2)
		}
		for n := range 2 {
			etcd.Put(fmt.Sprintf("/topology/tidb/s%d/info", n), "{}")
			etcd.Put(fmt.Sprintf("/topology/tidb/s%d/ttl", n), "1")
		}
		etcd.Put("/elsewhere", "")

		time.Sleep(7 * time.Second)
		now, _ := m.View("alpha")
		require.Len(t, now.Backends, 2)
		require.Equal(t, now, *last.Load())
	}, oneMember)
}

func TestReloadsFromCallbackKeepViewAndLease(t *testing.T) {
	etcdtest.Run(t, func(t *testing.T, etcd *etcdtest.Cluster) {
		endpoints := etcd.Endpoints()
		s := service{t: t}
		var last manager.View
		calls := 0
		onChange := func(_ string, v manager.View) {
			if v.Prefixes == nil {
				return
			}
			assert.GreaterOrEqual(t, v.Revision, last.Revision)
			last = v
			calls++
			if calls%17 == 0 || calls%41 == 0 {
				// Ignore the error, because the callback can still run during Close, when Apply fails.
				_ = s.Apply(t.Context(), []manager.Target{mixedTarget(endpoints[calls%3:])})
			}
		}
		var err error
		s.Manager, err = manager.New(manager.Config{Prefixes: []string{prefix}, Registration: registration(ownKey), OnChange: onChange})
		require.NoError(t, err)
		defer s.Close()
		s.reload(serviceTarget(etcd))
		time.Sleep(time.Second)
		before := leaseOfOwnKey(t, etcd)

		for n := range 200 {
			etcd.Put(key, fmt.Sprint(n))
			time.Sleep(100 * time.Millisecond)
		}
		require.Equal(t, before, leaseOfOwnKey(t, etcd))
		require.NoError(t, s.Close())
		require.Equal(t, "199", last.Prefixes[prefix].Values[key].Value)
		require.Zero(t, last.History)
	})
}
