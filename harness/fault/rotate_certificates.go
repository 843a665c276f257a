package fault

import (
	"context"
	"fmt"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/internal/etcd/cluster"
	"github.com/stormwatch/stormwatch/harness/record"
)

var rotateCertificates = define("RotateCertificates",
	"the members get certificates from a new CA: open connections keep working, new ones fail; ends when Apply delivers the new CA",
	func(w *harness.World, on resolvedArgs) (harness.Plan, error) {
		return harness.Plan{
			Scope: memberScope(record.Unreachable, on.cluster.Members()...),
			Do: func(context.Context) (func(context.Context) error, error) {
				return nil, on.cluster.Certificates().Rotate()
			},
			Lingers: on.cluster.Outdated,
		}, checkTLS(on.cluster)
	})

// RotateCertificates replaces the members' CA and all their certificates at once, like the last step of a rotation. A manager that trusts
// the old CA cannot connect until the next Apply gives it the new one, so it may be cut off from every member. Open connections keep
// working.
func RotateCertificates(c *harness.Cluster) Fault { return rotateCertificates.onCluster(c) }

// checkTLS returns an error if a cluster has no certificates.
func checkTLS(c *cluster.Cluster) error {
	if c.Certificates() == nil {
		return fmt.Errorf("cluster %s serves its clients without TLS", c)
	}
	return nil
}
