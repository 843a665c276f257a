package embedded

import (
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"
	"go.etcd.io/etcd/server/v3/embed"
	"go.etcd.io/etcd/server/v3/etcdserver"
	"go.uber.org/zap"

	"github.com/stormwatch/stormwatch/harness/internal/etcd/members"
)

// An etcd server that finds its disk full while it starts may neither become ready nor stop. serve must return anyway, because closing the
// cluster waits for serve.
func TestServeReturnsWhenServerDies(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		stuck := &incarnation{etcd: &embed.Etcd{Server: &etcdserver.EtcdServer{}}, death: members.NewDeath(func(error) {})}
		go stuck.death.Logger(zap.NewNop()).Fatal("failed to create a bucket")
		new(member).serve(stuck) // synctest reports a deadlock if serve does not return
		require.Error(t, stuck.death.Cause())
	})
}
