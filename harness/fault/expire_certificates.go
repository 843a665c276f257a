package fault

import (
	"context"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/record"
)

var expireCertificates = define("ExpireCertificates",
	"the members' certificates expire: open connections keep working, new ones fail; healing renews the certificates",
	func(w *harness.World, on resolvedArgs) (harness.Plan, error) {
		return harness.Plan{
			Scope: memberScope(record.Unreachable, on.cluster.Members()...),
			Do: func(context.Context) (func(context.Context) error, error) {
				renew := func(context.Context) error { return on.cluster.Certificates().Renew() }
				return renew, on.cluster.Certificates().Expire()
			},
		}, checkTLS(on.cluster)
	})

// ExpireCertificates makes all members' certificates expire. Open connections are unaffected, but a client that loses its connection cannot
// reconnect until the certificates are renewed.
func ExpireCertificates(c *harness.Cluster) Fault { return expireCertificates.onCluster(c) }
