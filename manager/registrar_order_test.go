package manager

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"go.uber.org/zap"
)

// Each change of a cluster's target starts a new registrar, the goroutine that writes the manager's own keys. After two quick changes, the
// first and the third registrar share a lease, and must not run at the same time. The third waits only for the second, so the second must
// not end before the first has ended.
func TestReplacedRegistrarStopsAfterItsPredecessor(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cfg := Config{Logger: zap.NewNop()}
		first := &runtime{registrar: newRegistrar(cfg, "alpha", nil)}
		first.registrar.running.Go(func() { time.Sleep(time.Minute) })
		second := newRegistrar(cfg, "alpha", nil)
		ctx, retire := context.WithCancel(t.Context())
		second.start(ctx, []*runtime{first}, nil)

		begun := time.Now()
		retire()
		second.running.Wait()
		require.Equal(t, time.Minute, time.Since(begun), "the third registrar would start while the first still writes")
	})
}
