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

// caller returns the name of the member that opened a peer connection, taken from a header of the first request. The returned reader
// replays the bytes that caller consumed. One request is enough, because members do not share transports. The name is empty for rafthttp's
// prober, which sends no such header and only measures round trips.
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
// header that identifies the calling member, so that these requests suffer the same faults as raft messages. Otherwise a member that is cut
// off from its peers could still renew leases through them.
type callerTransport struct {
	from string
	base *http.Transport
}

// installCallerTransport routes the server's HTTP requests to peers through a new callerTransport. It uses RegisterProtocol on the server's
// own transport, which is safe while the server runs.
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
