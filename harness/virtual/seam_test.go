package virtual

import (
	"net/http"
	"testing"
	"unsafe"

	"github.com/stretchr/testify/require"
	"go.etcd.io/etcd/server/v3/etcdserver"
	"go.etcd.io/etcd/server/v3/etcdserver/api/rafthttp"
	"go.etcd.io/etcd/server/v3/etcdserver/cindex"
	serverstorage "go.etcd.io/etcd/server/v3/storage"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"

	"github.com/stormwatch/stormwatch/harness/internal/etcd/members"
)

// An upgrade of etcd that renames or retypes a field that we replace must fail here and name the field.
func TestReplacedEtcdFieldsExist(t *testing.T) {
	s := &etcdserver.EtcdServer{}
	for name, find := range map[string]func() error{
		"etcd still has the private field for its raft transport": func() error {
			_, err := members.PrivateField[rafthttp.Transporter]("raft transport", s, "r", "raftNodeConfig", "transport")
			return err
		},
		"etcd still has the private field for its raft log storage": func() error {
			_, err := members.PrivateField[serverstorage.Storage]("raft log", s, "r", "raftNodeConfig", "storage")
			return err
		},
		"etcd still has the private field that the harness uses to hang the apply loop": func() error {
			_, err := members.PrivateField[cindex.ConsistentIndexer]("apply loop", s, "consistIndex")
			return err
		},
		"etcd still has the private field for its HTTP requests to peers": func() error {
			_, err := members.PrivateField[http.RoundTripper]("requests to peers", s, "peerRt")
			return err
		},
		"the package variables that the virtual engine overrides can still be set": func() error {
			restore, err := changeVariables()
			if err == nil {
				restore()
			}
			return err
		},
	} {
		t.Run(name, func(t *testing.T) { require.NoError(t, find()) })
	}
}

func TestChangedPrivateNameIsReported(t *testing.T) {
	require.NoError(t, checkSeams())

	withEvents := func(unsafe.Pointer, []int) (int, []int) { return 0, nil }
	require.ErrorContains(t, checkSyncWatchers(withEvents), "syncWatchers is not func() int")

	var unlinked []grpc.DialOption
	credentials := grpc.WithTransportCredentials(insecure.NewCredentials())
	require.ErrorContains(t, checkDialVariable("unlinked", &unlinked, credentials), "gRPC v"+grpc.Version+" has changed unlinked")

	require.ErrorContains(t, checkDialer(grpc.EmptyDialOption{}), "funcDialOption.f")
}
