package chaos

import (
	"testing"

	"github.com/stretchr/testify/require"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
)

func TestOnlyChangesAreCalledApplied(t *testing.T) {
	header := &pb.ResponseHeader{Revision: 7}
	txn := func(succeeded bool, ops ...*pb.ResponseOp) *pb.TxnResponse {
		return &pb.TxnResponse{Header: header, Succeeded: succeeded, Responses: ops}
	}
	put := &pb.ResponseOp{Response: &pb.ResponseOp_ResponsePut{ResponsePut: new(pb.PutResponse)}}
	emptyDelete := &pb.ResponseOp{Response: &pb.ResponseOp_ResponseDeleteRange{ResponseDeleteRange: new(pb.DeleteRangeResponse)}}
	nested := &pb.ResponseOp{Response: &pb.ResponseOp_ResponseTxn{ResponseTxn: txn(true, put)}}

	for _, c := range []struct {
		response any
		want     string
	}{
		{&pb.DeleteRangeResponse{Header: header, Deleted: 1}, "applied at revision 7"},
		{&pb.DeleteRangeResponse{Header: header}, "no change"},
		{txn(true, nested), "applied at revision 7"},
		{txn(true, emptyDelete), "no change"},
		{txn(false, put), "comparison failed, Else applied at revision 7"},
		{txn(false), "comparison failed"},
		{&pb.LeaseGrantResponse{Header: header}, "applied"},
	} {
		require.Equal(t, c.want, describeWrite(c.response, nil), "%T: %[1]v", c.response)
	}
}
