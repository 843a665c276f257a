package discovery

import (
	"context"
	"errors"
	"net"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"google.golang.org/grpc"

	"github.com/stormwatch/stormwatch/manager"
)

func TestNoCallbackBeforeFirstRead(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		refusing := grpc.WithContextDialer(func(context.Context, string) (net.Conn, error) { return nil, errors.New("refused") })
		cluster := manager.Target{Cluster: "alpha", Endpoints: []string{"alpha:2379"}, DialOptions: []grpc.DialOption{refusing}}
		require.NoError(t, Follow(ctx, manager.Config{}, cluster, "/services/", func(instances map[string]string, _ int64, wrong error) {
			t.Errorf("told of %d instances, with the error %v", len(instances), wrong)
		}))
	})
}
