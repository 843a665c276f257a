package request

import (
	"slices"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/server/v3/etcdserver/api/v3election/v3electionpb"

	"github.com/stormwatch/stormwatch/harness/internal/model/delivery"
)

// KeysOf returns all ranges that a request may read, write, compare or watch. For a lock or an election, they are its name and the keys of
// its queue.
func KeysOf(message any) (all []delivery.Range) {
	switch r := message.(type) {
	case *pb.TxnRequest:
		for _, compare := range r.GetCompare() {
			all = append(all, KeysOf(compare)...)
		}
		for _, op := range slices.Concat(r.GetSuccess(), r.GetFailure()) {
			for _, variant := range []any{op.GetRequestRange(), op.GetRequestPut(), op.GetRequestDeleteRange(), op.GetRequestTxn()} {
				all = append(all, KeysOf(variant)...)
			}
		}
	case interface {
		GetLeader() *v3electionpb.LeaderKey
	}:
		return KeysOf(r.GetLeader())
	case interface{ GetName() []byte }:
		queue := string(r.GetName()) + "/"
		return []delivery.Range{{Key: string(r.GetName())}, {Key: queue, End: clientv3.GetPrefixRangeEnd(queue)}}
	case interface{ GetKey() []byte }:
		keys := delivery.Range{Key: string(r.GetKey())}
		if ranged, ok := r.(interface{ GetRangeEnd() []byte }); ok {
			keys.End = string(ranged.GetRangeEnd())
		}
		if keys != (delivery.Range{}) { // the unused variants of an operation have no key
			return []delivery.Range{keys}
		}
	}
	return all
}
