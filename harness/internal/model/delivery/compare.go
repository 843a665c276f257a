package delivery

import (
	"slices"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
)

// recordCompares records what the comparisons of a transaction deliver. Testing whether a key has changed polls it, unless the
// transaction writes that key. The result "unchanged" is as good as a read; after any other result, the client still has to read the key.
func (l *Log) recordCompares(process int, req *pb.TxnRequest, succeeded bool, revision int64) {
	for _, c := range req.GetCompare() {
		unchangedIf, ok := testsForChange(c)
		if !ok {
			continue
		}
		keys := Range{string(c.GetKey()), string(c.GetRangeEnd())}
		if succeeded == unchangedIf && (succeeded || len(req.GetCompare()) == 1) { // a failure does not say which comparison failed
			l.RecordDelivery(process, keys, revision, Read)
		}
		if !writesTo(req, keys) {
			l.recordPoll(process, keys, keys, Read)
		}
	}
}

// testsForChange reports whether a comparison asks if keys have changed, and which outcome means that they have not. One with zero or with
// the create revision only asks whether a key exists, as a lock does.
func testsForChange(c *pb.Compare) (unchangedIf, ok bool) {
	known := c.GetVersion()
	if c.GetTarget() == pb.Compare_MOD {
		known = c.GetModRevision()
	} else if c.GetTarget() != pb.Compare_VERSION {
		return false, false
	}
	if c.GetResult() == pb.Compare_LESS {
		known--
	}
	unchangedIf = c.GetResult() == pb.Compare_EQUAL || c.GetResult() == pb.Compare_LESS
	return unchangedIf, known > 0 && (unchangedIf || len(c.GetRangeEnd()) == 0) // only a success holds for every key of a range
}

// writesTo reports whether either branch of a transaction puts or deletes one of some keys.
func writesTo(txn *pb.TxnRequest, keys Range) bool {
	return slices.ContainsFunc(slices.Concat(txn.GetSuccess(), txn.GetFailure()), func(op *pb.RequestOp) bool {
		if put := op.GetRequestPut(); put != nil {
			return keys.Has(string(put.GetKey()))
		}
		if del := op.GetRequestDeleteRange(); del != nil {
			return keys.Has(string(del.GetKey())) || Range{string(del.GetKey()), string(del.GetRangeEnd())}.Has(keys.Key)
		}
		return writesTo(op.GetRequestTxn(), keys)
	})
}
