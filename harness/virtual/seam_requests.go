package virtual

import (
	"net/http"

	"go.etcd.io/etcd/server/v3/etcdserver"

	"github.com/stormwatch/stormwatch/harness/internal/etcd/members"
)

// replacePeerRequests replaces the round tripper that a server uses for requests to its peers other than raft messages. The original round
// tripper has no connections yet, so it need not be closed.
func replacePeerRequests(s *etcdserver.EtcdServer, ours *peerRequests) error {
	field, err := members.PrivateField[http.RoundTripper]("requests to peers", s, "peerRt")
	if err != nil {
		return err
	}
	*field = ours
	return nil
}
