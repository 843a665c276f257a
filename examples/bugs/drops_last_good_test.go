package bugs_test

import (
	"context"
	"strconv"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/stormwatch/stormwatch/harness/etcdtest"
	"github.com/stormwatch/stormwatch/harness/fault"
)

const limitKey = "/app/limit"

// followLimit loads a setting, and follows it until the watch ends. It keeps the last good value if the setting becomes invalid.
//
// The bug: each load first resets the limit, so the last good value is lost if the setting is invalid at that time.
func followLimit(ctx context.Context, client *clientv3.Client, limit *atomic.Int64, bug bool) error {
	accept := func(value []byte) {
		if n, err := strconv.ParseInt(string(value), 10, 64); err == nil {
			limit.Store(n)
		}
	}

	loaded, err := client.Get(ctx, limitKey)
	if err != nil {
		return err
	}
	if bug {
		limit.Store(0)
	}
	for _, kv := range loaded.Kvs {
		accept(kv.Value)
	}

	for changes := range client.Watch(ctx, limitKey, clientv3.WithRev(loaded.Header.Revision+1)) {
		if err := changes.Err(); err != nil {
			return err
		}
		for _, event := range changes.Events {
			accept(event.Kv.Value)
		}
	}
	return ctx.Err()
}

func TestDropsLastGood(t *testing.T) {
	testTwins(t, "the reload dropped the last good value", func(t *testing.T, bug bool) {
		etcdtest.Run(t, func(t *testing.T, etcd *etcdtest.Cluster) {
			var limit atomic.Int64
			client := etcd.Client()
			etcd.Put(limitKey, "18")
			go repeat(t.Context(), func() error { return followLimit(t.Context(), client, &limit, bug) })
			etcd.Watched()

			isLost := func() bool { return limit.Load() != 18 }
			etcd.Put(limitKey, "eighteen")
			require.Never(t, isLost, 10*time.Second, time.Second)

			etcd.Inject(fault.CompactWatch(etcd.Cluster(), 1, "Watch"))
			require.Never(t, isLost, 10*time.Second, time.Second, "the reload dropped the last good value")

			etcd.Put(limitKey, "19")
			require.Eventually(t, func() bool { return limit.Load() == 19 }, time.Minute, time.Second)
		})
	})
}
