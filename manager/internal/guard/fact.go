package guard

import (
	"fmt"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
)

// fact is the state of one key at one revision, as a watch saw it. A server that contradicts a fact belongs to another cluster, or was
// restored from a backup.
type fact struct {
	key string
	at  int64
	// value is zero if the key did not exist. version is etcd's version of the key, or zero if that is unknown.
	value   Value
	version int64
}

// factOf returns the fact that a key was written.
func factOf(kv *mvccpb.KeyValue) fact {
	value := Value{Value: string(kv.Value), CreateRevision: kv.CreateRevision, ModRevision: kv.ModRevision}
	return fact{key: string(kv.Key), at: kv.ModRevision, value: value, version: kv.Version}
}

// large reports whether the value is left out of comparisons, which must be quick on a slow link too.
func (f fact) large() bool { return len(f.value.Value) > 4096 }

func (f fact) request(compacted int64) *pb.RangeRequest {
	request := &pb.RangeRequest{Key: []byte(f.key), KeysOnly: f.large()}
	if f.at > compacted {
		request.Revision = f.at
	}
	return request
}

// refutedBy reports whether the response to the fact's request rules it out.
func (f fact) refutedBy(resp *pb.RangeResponse, compacted int64) bool {
	if len(resp.Kvs) == 0 {
		return f.at > compacted && f.value != Value{}
	}
	return f.contradicts(resp.Kvs[0])
}

// contradicts reports whether no writes can lead from the fact to kv, a state of its key that is at least as recent.
func (f fact) contradicts(kv *mvccpb.KeyValue) bool {
	switch {
	case kv.ModRevision > f.at:
		// A later write of the same key must have a higher version. This reveals a restore even if the restore bumped the revision.
		return f.version > 0 && kv.CreateRevision == f.value.CreateRevision && kv.Version <= f.version
	case kv.ModRevision != f.value.ModRevision:
		return true
	}
	return !f.large() && string(kv.Value) != f.value.Value
}

// errorFor returns the error for a server that has refuted the fact.
func (f fact) errorFor(header *pb.ResponseHeader) error {
	return &foreignError{header.GetClusterId(), fmt.Sprintf("it disagrees about %q at revision %d", f.key, f.at)}
}

// contradiction looks for a key in resp, a snapshot of prefix, that contradicts what w has seen. It finds none unless w watches that prefix
// in history h.
func (w *Watch) contradiction(h *history, prefix string, resp *pb.RangeResponse) (f fact, found bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	s := &w.state
	if w.prefix != prefix || s.history != h {
		return fact{}, false
	}

	other := s.other(s.ahead)
	hasTwoCopies := s.current(other) && other.reached > 0
	for _, kv := range resp.Kvs {
		if _, isDisputed := s.unequal[string(kv.Key)]; isDisputed && hasTwoCopies {
			// The shown value may stem from a member that lost an event, which is no sign of a restore.
			continue
		}
		value, exists := s.ahead.values[string(kv.Key)]
		f = fact{key: string(kv.Key), at: s.ahead.reached, value: value}
		if exists && f.key == s.newest.key {
			f.version = s.newest.version
		}
		if exists {
			f.at = max(value.ModRevision, min(f.at, resp.Header.Revision)) // the watch may be ahead of the snapshot
		}
		if f.at <= resp.Header.Revision && f.contradicts(kv) {
			return f, true
		}
	}
	return fact{}, false
}
