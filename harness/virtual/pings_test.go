package virtual_test

import (
	"context"
	"crypto/tls"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
	"google.golang.org/grpc/connectivity"

	"github.com/stormwatch/stormwatch/harness/internal/etcd/engine"
)

// etcd closes an idle connection that sends keepalive pings, unless the connection uses TLS. Virtual members must do the same.
// TestProxiedMemberMatchesEtcd in package process shows this behavior on real etcd servers.
func TestIdlePingsCloseOnlyPlaintextConnections(t *testing.T) {
	for name, secured := range map[string]bool{
		"closes an idle plain-text connection that sends pings": false,
		"keeps an idle TLS connection that sends pings":         true,
	} {
		t.Run(name, func(t *testing.T) {
			inLab(t, func(l *lab) {
				var config *tls.Config
				if secured {
					var err error
					l.env.Certificates, err = engine.NewCertificates(filepath.Join(l.dir, "certificates"), "alpha")
					require.NoError(t, err)
					config = l.env.Certificates.Client()
				}
				alpha := l.cluster("alpha", 1)
				c, err := clientv3.New(clientv3.Config{
					Endpoints: []string{alpha.Endpoint("m1")}, DialOptions: alpha.DialOptions(1), TLS: config, Logger: zap.NewNop(),
					DialKeepAliveTime: 10 * time.Second, DialKeepAliveTimeout: 3 * time.Second, PermitWithoutStream: true,
				})
				require.NoError(t, err)
				l.clients = append(l.clients, c)
				_, err = c.Get(l.ctx, "k")
				require.NoError(t, err)
				ctx, cancel := context.WithTimeout(l.ctx, 10*time.Minute)
				defer cancel()
				require.Equal(t, !secured, c.ActiveConnection().WaitForStateChange(ctx, connectivity.Ready))
			})
		})
	}
}
