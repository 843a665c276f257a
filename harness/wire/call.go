package wire

import (
	"path"

	"go.etcd.io/etcd/server/v3/etcdserver/api/v3election/v3electionpb"
	"go.etcd.io/etcd/server/v3/etcdserver/api/v3lock/v3lockpb"
	"google.golang.org/grpc/peer"

	"github.com/stormwatch/stormwatch/harness/internal/model/delivery"
)

// pendingCall is a call whose answer a client waits for. The zero value records nothing.
type pendingCall struct {
	wire *Wire
	id   int // in the delivery log
}

// beginCall records that a client waits for an answer. Calls for a lock are left out, since they are meant to wait.
func (w *Wire) beginCall(method string) pendingCall {
	if method == v3lockpb.Lock_Lock_FullMethodName || method == v3electionpb.Election_Campaign_FullMethodName {
		return pendingCall{}
	}

	call := pendingCall{wire: w}
	w.log(func(l *delivery.Log) { call.id = l.BeginCall(path.Base(method)) })
	return call
}

// recordTarget records where a call for some keys went. It must come before end.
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

// member returns the member that a call went to, given its peer, which may be nil; empty if that is unknown.
func (c caller) member(to *peer.Peer) string {
	if c.conn != nil { // a program's call has come over its own connection
		return c.conn.member
	}
	if to == nil {
		return ""
	}

	address, _ := to.Addr.(delivery.MemberAddr)
	return address.Member
}
