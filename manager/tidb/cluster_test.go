package tidb

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/manager"
	"github.com/stormwatch/stormwatch/manager/internal/feed"
)

func TestClusterRecordsOnlyNewIdleTimeouts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		options := PresetBR()
		c := newCluster(Config{}, "alpha")
		newTimeout := func() error { return &manager.IdleTimeoutError{Idle: options.IdleTimeout} }
		show := func(err error, pending *manager.PendingTarget) {
			v := manager.View{Prefixes: map[string]manager.Snapshot{checkpointPrefix: {Err: err}}, Err: err, Pending: pending}
			c.update(feed.Change[manager.View]{Status: v}, nil)
		}

		first := newTimeout()
		show(first, nil)
		show(errors.New("the next member refuses"), nil)
		require.Same(t, first, c.idle.err, "another error must not hide the timeout")

		time.Sleep(options.ProgressInterval)
		show(newTimeout(), nil)
		require.Same(t, first, c.idle.err, "the other stream times out in the same silence")

		time.Sleep(options.IdleTimeout)
		pending := &manager.PendingTarget{}
		show(nil, pending)
		second := newTimeout()
		show(second, pending)
		require.Same(t, second, c.idle.err, "the old target still serves the cluster")

		time.Sleep(options.IdleTimeout)
		show(newTimeout(), nil)
		require.Same(t, second, c.idle.err, "the new target had this timeout before it took over")
	})
}
