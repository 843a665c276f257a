package chaos

import (
	"slices"
	"sync"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/stormwatch/stormwatch/harness/internal/model/delivery"
)

// Ledger records which client has used which keys and leases. It is safe for concurrent use.
type Ledger struct {
	mu      sync.Mutex
	ttls    map[int64]time.Duration // by lease
	writers map[int64]int           // by lease, the client that last attached a key to it
	revoked map[int64]bool          // the leases that a client has revoked itself
	usages  map[int]*usage          // by client
}

// usage is what one client has done.
type usage struct {
	puts []Put // its last attempted put of each key, oldest first
	// ranges maps each key range that the client has read or compared to the revision of the last such response.
	ranges map[delivery.Range]int64
}

// Put is a key and its lease, which may be zero.
type Put struct {
	Key   string
	Lease int64
}

func newLedger() *Ledger {
	return &Ledger{ttls: map[int64]time.Duration{}, writers: map[int64]int{}, revoked: map[int64]bool{}, usages: map[int]*usage{}}
}

// operations returns the comparisons, puts and reads within a transaction, including nested ones. For any other request, it returns just
// that request.
func operations(body any) (all []any) {
	txn, ok := body.(*pb.TxnRequest)
	if !ok {
		return []any{body}
	}

	for _, compare := range txn.GetCompare() {
		all = append(all, compare)
	}
	for _, op := range slices.Concat(txn.GetFailure(), txn.GetSuccess()) {
		switch op := op.GetRequest().(type) {
		case *pb.RequestOp_RequestPut:
			all = append(all, op.RequestPut)
		case *pb.RequestOp_RequestRange:
			all = append(all, op.RequestRange)
		case *pb.RequestOp_RequestTxn:
			all = append(all, operations(op.RequestTxn)...)
		}
	}
	return all
}

// serviceRequest is a request to etcd's server-side Lock or Election service.
type serviceRequest interface {
	GetName() []byte
	GetLease() int64
}

// noteRequest records the puts and revocations in a client's request, and returns the key ranges that the request reads or compares.
func (l *Ledger) noteRequest(client int, body any) (ranges []delivery.Range) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, op := range operations(body) {
		switch op := op.(type) {
		case *pb.PutRequest:
			l.notePut(client, Put{string(op.GetKey()), op.GetLease()})
		case serviceRequest:
			l.notePut(client, Put{string(op.GetName()), op.GetLease()})
		case *pb.RangeRequest:
			ranges = append(ranges, delivery.Range{Key: string(op.GetKey()), End: string(op.GetRangeEnd())})
		case *pb.Compare:
			ranges = append(ranges, delivery.Range{Key: string(op.GetKey()), End: string(op.GetRangeEnd())})
		case *pb.LeaseRevokeRequest:
			l.revoked[op.GetID()] = true
		}
	}
	return ranges
}

// usageOf returns a client's usage, and creates it on first use. The callers of usageOf, notePut and isShared hold l.mu.
func (l *Ledger) usageOf(client int) *usage {
	if l.usages[client] == nil {
		l.usages[client] = &usage{ranges: map[delivery.Range]int64{}}
	}
	return l.usages[client]
}

func (l *Ledger) notePut(client int, p Put) {
	u := l.usageOf(client)
	u.puts = slices.DeleteFunc(u.puts, func(old Put) bool { return old.Key == p.Key })
	u.puts = append(u.puts, p)
	if p.Lease != 0 {
		l.writers[p.Lease] = client
	}
}

// isShared reports whether another client has read, compared or written a key.
func (l *Ledger) isShared(client int, key string) bool {
	for number, other := range l.usages {
		if number == client {
			continue
		}
		if slices.ContainsFunc(other.puts, func(p Put) bool { return p.Key == key }) {
			return true
		}
		for keys := range other.ranges {
			if keys.Has(key) {
				return true
			}
		}
	}
	return false
}

func (l *Ledger) noteResponse(client int, ranges []delivery.Range, response any) {
	l.mu.Lock()
	defer l.mu.Unlock()
	switch response := response.(type) {
	case *pb.LeaseGrantResponse:
		l.ttls[response.GetID()] = time.Duration(response.GetTTL()) * time.Second
	case interface{ GetHeader() *pb.ResponseHeader }:
		for _, keys := range ranges {
			l.usageOf(client).ranges[keys] = response.GetHeader().GetRevision()
		}
	}
}

// TTL returns the TTL with which a lease was granted, or zero if no client was granted it.
func (l *Ledger) TTL(lease int64) time.Duration {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.ttls[lease]
}

// Writer returns the client that has attached a key to a lease, or zero.
func (l *Ledger) Writer(lease int64) int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.writers[lease]
}

// Claims returns a client's puts of keys that another client has also read, compared or written, with the newest last. These are the keys
// with which it competes for a lock or a leadership. Puts under a lease that a client has revoked are left out.
func (l *Ledger) Claims(client int) (claims []Put) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, p := range l.usageOf(client).puts {
		if !l.revoked[p.Lease] && l.isShared(client, p.Key) {
			claims = append(claims, p)
		}
	}
	return claims
}

// LastLook returns the revision at which a client has last read or compared a key that any client has put under a lease, or zero.
func (l *Ledger) LastLook(client int) (last int64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for keys, revision := range l.usageOf(client).ranges {
		isLeased := func(p Put) bool { return p.Lease != 0 && keys.Has(p.Key) }
		for _, u := range l.usages {
			if revision > last && slices.ContainsFunc(u.puts, isLeased) {
				last = revision
			}
		}
	}
	return last
}
