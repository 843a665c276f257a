package wire

import (
	"path"

	"go.etcd.io/etcd/server/v3/etcdserver/api/v3election/v3electionpb"
	"go.etcd.io/etcd/server/v3/etcdserver/api/v3lock/v3lockpb"
	"google.golang.org/grpc/peer"

	"github.com/stormwatch/stormwatch/harness/internal/model/delivery"
)

// pendingCall is a call whose response a client waits for. The zero value records nothing.
type pendingCall struct {
	wire *Wire
	id   int // the call's ID in the delivery log
}

// beginCall records that a client has started to wait for a response. Lock and Campaign calls are ignored, because they block by design.
func (w *Wire) beginCall(method string) pendingCall {
	if waitsForLock(method) {
		return pendingCall{}
	}

	call := pendingCall{wire: w}
	w.log(func(l *delivery.Log) { call.id = l.BeginCall(path.Base(method)) })
	return call
}

func waitsForLock(method string) bool {
	return method == v3lockpb.Lock_Lock_FullMethodName || method == v3electionpb.Election_Campaign_FullMethodName
}

// recordTarget records which member the call went to, and which keys it was for. It must be called before end.
func (c pendingCall) recordTarget(member string, key, rangeEnd []byte) {
	if c.wire != nil && member != "" {
		keys := delivery.Range{Key: string(key), End: string(rangeEnd)}
		c.wire.log(func(l *delivery.Log) { l.RecordTarget(c.id, member, keys) })
	}
}

func (c pendingCall) end(failed bool) {
	if c.wire != nil {
		c.wire.log(func(l *delivery.Log) { l.EndCall(c.id, failed) })
	}
}

// member returns the name of the member that a call went to, or "" if that is unknown. to is the call's gRPC peer, and may be nil.
func (c caller) member(to *peer.Peer) string {
	// A separate program's call arrives on a relayed connection, whose member is known.
	if c.conn != nil {
		return c.conn.member
	}
	if to == nil {
		return ""
	}

	address, _ := to.Addr.(delivery.MemberAddr)
	return address.Member
}
