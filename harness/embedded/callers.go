package embedded

import (
	"bufio"
	"bytes"
	"fmt"
	"io"
	"net"
	"net/http"

	"go.etcd.io/etcd/client/pkg/v3/types"
	"go.etcd.io/etcd/server/v3/etcdserver"
)

// serverFromHeader is the header in which rafthttp names the calling member, by its id.
const serverFromHeader = "X-Server-From"

// caller returns the member that has made a connection, as its first request names it. All requests on a connection have the same caller,
// since every member has its own transports. rafthttp's prober measures round trips on its own connections and does not name its member;
// nothing depends on it.
func (m *member) caller(c net.Conn) (name string, in io.Reader, err error) {
	var head bytes.Buffer
	request, err := http.ReadRequest(bufio.NewReader(io.TeeReader(c, &head)))
	if err != nil {
		return "", nil, fmt.Errorf("identify the caller: %w", err)
	}
	if id, err := types.IDFromString(request.Header.Get(serverFromHeader)); err == nil {
		name = m.cluster.NameByID(uint64(id))
	}
	return name, io.MultiReader(&head, c), nil
}

// callerTransport carries the requests that an etcd server makes to its peers outside rafthttp (leases, versions, promotions). It adds the
// header that names the caller, so that they pass the same link as raft messages. Without it, a member that is cut off from its peers
// could still renew leases through them.
type callerTransport struct {
	from string
	base *http.Transport
}

// installCallerTransport makes the server's requests to peers name the caller. It registers a callerTransport for the protocol "http" with
// the server's own transport, which may be done at any time.
func installCallerTransport(s *etcdserver.EtcdServer) (*callerTransport, error) {
	own, err := peerTransport(s)
	if err != nil {
		return nil, err
	}
	l := &callerTransport{from: s.MemberID().String(), base: &http.Transport{}}
	own.RegisterProtocol("http", l)
	return l, nil
}

func (t *callerTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	r = r.Clone(r.Context())
	r.Header.Set(serverFromHeader, t.from)
	return t.base.RoundTrip(r)
}

func (t *callerTransport) close() { t.base.CloseIdleConnections() }
