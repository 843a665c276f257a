package virtual

import (
	"go.etcd.io/etcd/server/v3/etcdserver"
	"go.etcd.io/etcd/server/v3/etcdserver/cindex"

	"github.com/stormwatch/stormwatch/harness/internal/etcd/members"
)

// wrapApplier makes each entry pass through g before it is applied. It wraps the server's consistent index, which the apply loop sets
// before each entry without holding a lock. Wrapping the field uberApply would not work, because etcd replaces that field whenever it
// restores a snapshot.
func wrapApplier(s *etcdserver.EtcdServer, g *applyGate) error {
	field, err := members.PrivateField[cindex.ConsistentIndexer]("apply loop", s, "consistIndex")
	if err != nil {
		return err
	}
	g.ConsistentIndexer = *field
	*field = g
	return nil
}
