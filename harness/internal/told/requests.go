package told

import (
	"regexp"
	"strings"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/server/v3/etcdserver/api/v3election/v3electionpb"
	"go.etcd.io/etcd/server/v3/etcdserver/api/v3lock/v3lockpb"
)

// Answered notes the answer to a request.
func (l *Log) Answered(process int, request, response any) {
	l.Heard = l.now
	l.attempted(request)
	switch r := response.(type) {
	case *pb.RangeResponse:
		l.read(process, request.(*pb.RangeRequest), r, r.GetHeader().GetRevision())
	case *pb.TxnResponse:
		l.txn(process, request.(*pb.TxnRequest), r, r.GetHeader().GetRevision())
	case *pb.LeaseGrantResponse:
		l.granted(r.GetID(), r.GetTTL())
	case *pb.LeaseKeepAliveResponse:
		l.renewed(r.GetID(), r.GetTTL())
	case *v3lockpb.LockResponse:
		l.put(string(r.GetKey()), request.(*v3lockpb.LockRequest).GetLease())
	case *v3electionpb.CampaignResponse:
		l.put(string(r.GetLeader().GetKey()), r.GetLeader().GetLease())
	default:
		l.wrote(request)
	}
}

func (l *Log) txn(process int, asked *pb.TxnRequest, r *pb.TxnResponse, revision int64) {
	l.compared(process, asked, r.GetSucceeded(), revision)
	done := asked.GetFailure()
	if r.GetSucceeded() {
		done = asked.GetSuccess()
	}
	for i, answer := range r.GetResponses()[:min(len(done), len(r.GetResponses()))] {
		switch op := done[i].GetRequest().(type) {
		case *pb.RequestOp_RequestRange:
			l.read(process, op.RequestRange, answer.GetResponseRange(), revision)
		case *pb.RequestOp_RequestTxn:
			l.txn(process, op.RequestTxn, answer.GetResponseTxn(), revision)
		case *pb.RequestOp_RequestPut:
			l.wrote(op.RequestPut)
		case *pb.RequestOp_RequestDeleteRange:
			l.wrote(op.RequestDeleteRange)
		}
	}
}

// read notes the answer to a read. A count tells nothing. A page tells the range up to its last key. A selection, such as the newest key of
// a range, tells only the keys in it, and is not a poll, since the next answer may select others. A sorted read is a selection if
// its limit leaves keys out, or if it asks for just one.
func (l *Log) read(process int, asked *pb.RangeRequest, r *pb.RangeResponse, revision int64) {
	whole, kvs, source := Range{string(asked.GetKey()), string(asked.GetRangeEnd())}, r.GetKvs(), Read
	if asked.GetSerializable() {
		l.mark(SerializableRead)
	}
	if asked.GetKeysOnly() {
		source = KeysOnly
	}
	if asked.GetRevision() > 0 {
		revision = asked.GetRevision()
	}
	sorted := asked.GetSortTarget() != pb.RangeRequest_KEY || asked.GetSortOrder() == pb.RangeRequest_DESCEND
	if asked.GetCountOnly() || sorted && (r.GetMore() || asked.GetLimit() == 1) ||
		asked.GetMaxModRevision()|asked.GetMinCreateRevision()|asked.GetMaxCreateRevision() != 0 {
		for _, kv := range kvs {
			l.Tell(process, Range{Key: string(kv.GetKey())}, revision, source)
		}
		return
	}
	page := whole
	if r.GetMore() && len(kvs) > 0 {
		page.End = string(kvs[len(kvs)-1].GetKey()) + "\x00"
	}
	l.Tell(process, page, revision, source)
	if asked.GetRevision() <= 0 {
		l.polled(process, whole, page, source)
	}
}

// wrote notes a write that etcd has carried out.
func (l *Log) wrote(request any) {
	switch r := request.(type) {
	case *pb.PutRequest:
		if !r.GetIgnoreLease() {
			l.put(string(r.GetKey()), r.GetLease())
		}
	case *v3electionpb.ProclaimRequest:
		l.put(string(r.GetLeader().GetKey()), r.GetLeader().GetLease())
	default:
		l.gaveUp(request, "")
	}
}

// gaveUp releases the keys that a request deletes or revokes, even if it failed. But a client that cleans up a lease which it has already
// lost does not give up its keys.
func (l *Log) gaveUp(request any, failure string) {
	switch r := request.(type) {
	case *pb.DeleteRangeRequest:
		l.deleted(Range{string(r.GetKey()), string(r.GetRangeEnd())})
	case *v3lockpb.UnlockRequest:
		l.deleted(Range{Key: string(r.GetKey())})
	case *v3electionpb.ResignRequest:
		l.deleted(Range{Key: string(r.GetLeader().GetKey())})
	case *pb.LeaseRevokeRequest:
		if strings.Contains(failure, "not found") {
			l.renewed(r.GetID(), 0)
		} else {
			l.revoked(r.GetID())
		}
	}
}

// lasting matches the errors that a retry of the same request cannot cure.
var lasting = regexp.MustCompile(`request is too large|message larger than max|too many operations|duplicate key|permission denied|` +
	`required revision has been compacted|RangeStream does not support[a-z ]*`)

// Failed notes that a request, or a watch, ended with an error.
func (l *Log) Failed(method string, request any, why string) {
	l.gaveUp(request, why)
	l.markError(why)
	switch request.(type) {
	case *pb.RangeRequest, *pb.PutRequest, *pb.DeleteRangeRequest, *pb.TxnRequest, *pb.WatchCreateRequest,
		*v3lockpb.LockRequest, *v3electionpb.CampaignRequest:
		if why = lasting.FindString(why); why != "" {
			l.Refusals = append(l.Refusals, Refusal{l.now, method, why})
		}
	}
}
