package delivery

import (
	"slices"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
)

// recordCompares records what the manager learns from the comparisons of a transaction. A comparison that tests whether a key has changed
// counts as a poll, unless the transaction also writes that key. If the key is unchanged, the manager knows its current state, so that
// result counts as a delivery. After any other result, the manager still has to read the key.
func (l *Log) recordCompares(process int, req *pb.TxnRequest, succeeded bool, revision int64) {
	for _, c := range req.GetCompare() {
		unchangedIf, ok := testsForChange(c)
		if !ok {
			continue
		}
		keys := Range{string(c.GetKey()), string(c.GetRangeEnd())}
		// If a transaction with several comparisons fails, the manager cannot know which comparison failed.
		if succeeded == unchangedIf && (succeeded || len(req.GetCompare()) == 1) {
			l.RecordDelivery(process, keys, revision, Read)
		}
		if !writesTo(req, keys) {
			l.recordPoll(process, keys, keys, Read)
		}
	}
}

// testsForChange reports whether a comparison tests if keys have changed. unchangedIf is the result that means that they have not. A
// comparison with zero, or of the create revision, does not count: it only tests whether a key exists, as a lock does.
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
	// For a range, only a successful comparison holds for every key, so success must be the result that means "unchanged".
	return unchangedIf, known > 0 && (unchangedIf || len(c.GetRangeEnd()) == 0)
}

// writesTo reports whether either branch of a transaction puts or deletes a key in the range keys.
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
