package chaos

import (
	"fmt"
	"slices"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
)

const noChange = "no change"

// describeWrite returns the result of a write under a fault. It states what etcd has applied, since the caller may only get an error.
func describeWrite(response any, err error) string {
	if err != nil {
		return reason(err)
	}

	switch r := response.(type) {
	case *pb.PutResponse:
		return appliedAt(r.GetHeader())
	case *pb.DeleteRangeResponse:
		if r.GetDeleted() == 0 {
			return noChange
		}
		return appliedAt(r.GetHeader())
	case *pb.TxnResponse:
		return describeTxn(r)
	}
	return "applied"
}

func describeTxn(r *pb.TxnResponse) string {
	hasChanged := slices.ContainsFunc(r.GetResponses(), isChange)
	switch {
	case r.GetSucceeded() && hasChanged:
		return appliedAt(r.GetHeader())
	case r.GetSucceeded():
		return noChange
	case hasChanged:
		return "comparison failed, Else " + appliedAt(r.GetHeader())
	}
	return "comparison failed"
}

func isChange(op *pb.ResponseOp) bool {
	if nested := op.GetResponseTxn(); nested != nil {
		return slices.ContainsFunc(nested.GetResponses(), isChange)
	}
	return op.GetResponsePut() != nil || op.GetResponseDeleteRange().GetDeleted() > 0
}

func appliedAt(header *pb.ResponseHeader) string {
	return fmt.Sprint("applied at revision ", header.GetRevision())
}
