package request

import (
	"fmt"
	"slices"

	"github.com/stormwatch/stormwatch/internal/format"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc/status"
)

// DescribeResult summarizes the result of a request in a few words. It shows no values, since they may be secret.
func DescribeResult(response any, err error) string {
	if err != nil {
		return status.Convert(err).Message()
	}
	switch r := response.(type) {
	case *pb.RangeResponse:
		keys := format.Plural(len(r.GetKvs()), "key", "keys")
		if len(r.GetKvs()) == 0 && r.GetCount() > 0 { // a count-only read, or one whose filter removed all keys
			keys += fmt.Sprint(" of ", r.GetCount())
		}
		return fmt.Sprintf("%s, revision %d", keys, r.GetHeader().GetRevision())
	case *pb.PutResponse:
		return fmt.Sprintf("revision %d", r.GetHeader().GetRevision())
	case *pb.DeleteRangeResponse:
		return fmt.Sprintf("deleted %d", r.GetDeleted())
	case *pb.TxnResponse:
		isWrite := func(op *pb.ResponseOp) bool { return op.GetResponsePut() != nil || op.GetResponseDeleteRange() != nil }
		if !r.GetSucceeded() && slices.ContainsFunc(r.GetResponses(), isWrite) {
			return "comparison failed, Else wrote"
		}
		if !r.GetSucceeded() {
			return "comparison failed"
		}
		return fmt.Sprintf("revision %d", r.GetHeader().GetRevision())
	}
	return "ok"
}

// Wrote reports whether a transaction has put or deleted a key.
func Wrote(txn *pb.TxnResponse) bool {
	return slices.ContainsFunc(txn.GetResponses(), func(op *pb.ResponseOp) bool {
		return op.GetResponsePut() != nil || op.GetResponseDeleteRange().GetDeleted() > 0 || Wrote(op.GetResponseTxn())
	})
}
