package manager

import (
	"context"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"
	"go.uber.org/zap"
)

// After two quick changes of a target, the first and the third registrar share a lease, whose keys only one goroutine may use.
func TestReplacedRegistrarStopsAfterItsPredecessor(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cfg := Config{Logger: zap.NewNop()}
		firstStopped := make(chan struct{})
		second := newRegistrar(cfg, "alpha", nil)
		ctx, retire := context.WithCancel(t.Context())
		go second.run(ctx, firstStopped, nil)

		second.handOver(newRegistrar(cfg, "alpha", nil), 1)
		retire()
		synctest.Wait()
		select {
		case <-second.stopped:
			require.Fail(t, "the third registrar would start while the first still writes")
		default:
		}

		close(firstStopped)
		<-second.stopped
	})
}
