package virtual_test

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
)

// If this test fails, gRPC may have renamed the variable that seam_dialer.go sets.
func TestUnknownAddressFailsFast(t *testing.T) {
	const want = "a client dialed etcd.invalid:2379, and in virtual time only the test's clusters exist"
	err := runLab(t, func(l *lab) {
		c := l.cluster("alpha", 3)
		cli, err := clientv3.New(clientv3.Config{Endpoints: []string{"etcd.invalid:2379"}, Logger: zap.NewNop()})
		require.NoError(t, err)
		l.clients = append(l.clients, cli)
		ctx, cancel := context.WithTimeout(l.ctx, time.Second)
		defer cancel()
		_, err = cli.Get(ctx, "k")
		require.ErrorContains(t, err, want)
		_, err = cli.Put(ctx, "k", "v")
		require.ErrorContains(t, err, want)
		_, err = cli.Grant(ctx, 10)
		require.ErrorContains(t, err, want)
		watched, ok := <-cli.Watch(ctx, "k")
		require.True(t, ok)
		require.ErrorContains(t, watched.Err(), want)
		require.NoError(t, ctx.Err(), "it fails at once")
		c.put(c.client(), "k", "a member answers")
	})
	require.ErrorContains(t, err, want)
}
