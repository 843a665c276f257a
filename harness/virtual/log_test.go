package virtual_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"
	"go.uber.org/zap/zaptest/observer"
)

// etcd retries without a pause when it fails to publish a member to the cluster, which would stop virtual time. The harness inserts a pause
// when it sees etcd's log message, so this test fails if etcd rewords that message.
func TestMemberThatCannotPublishPauses(t *testing.T) {
	core, log := observer.New(zapcore.WarnLevel)
	inLab(t, func(l *lab) {
		l.env.Log = zap.New(core)
		c := l.cluster("alpha", 3)
		for _, m := range c.names {
			require.NoError(t, c.Kill(l.ctx, m))
		}
		require.ErrorContains(t, c.Restart(l.ctx, "m1"), "but not serving yet")
		require.NotZero(t, log.FilterMessage("failed to publish local member to cluster through raft").Len(),
			"etcd calls a failure to publish something else now: update harness/virtual/log.go")
		sleep(time.Second)
	})
}
