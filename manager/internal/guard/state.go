package guard

import (
	"cmp"
	"errors"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
	clientv3 "go.etcd.io/etcd/client/v3"
)

// Value is the value of a key.
type Value struct {
	Value string
	// CreateRevision is the revision of the write that created the key, ModRevision the revision of the last write. A key that was deleted
	// and recreated has a new CreateRevision.
	CreateRevision, ModRevision int64
}

// state is a watch's data. Each reader holds the keys as of the revision it has reached, and the watch shows the keys of the reader that is
// furthest ahead. So the watch shows a state that the cluster really had, within the package's limits, and never rolls back.
type state struct {
	positions [2]*position
	// ahead is the position of the reader whose keys are shown.
	ahead *position
	// reconnecting is nil while a reader is attached. Otherwise it is the position of the reader that was attached last, and the other
	// reader waits for it. So an outage causes no more attempts than with one reader, and a reader that can resume gets the only member in
	// reach.
	reconnecting *position
	// unpublished has the keys that changed since the last published snapshot. unequal has the keys on which the two readers
	// differ. With these sets, an update need not look at any other key.
	unpublished, unequal keySet
	// clusterID is etcd's cluster id; zero until a member has answered.
	clusterID uint64
	// responded is when a reader last got a new event or a progress response, or else when the keys were first read.
	responded time.Time
	// advanced is when an event last raised the revision of the keys that are shown.
	advanced time.Time
	// newest is the latest write seen.
	newest fact
	// history identifies the cluster that this state was read from. It changes after a restore.
	history *history
}

// position is one reader's progress. Only the reader's goroutine changes it, under the watch's lock, so that goroutine may read it without
// the lock.
type position struct {
	// history identifies the cluster that the reader's keys came from. If it differs from state.history, the reader must read a new
	// snapshot.
	history *history
	// values are the keys under the prefix at the revision reached. size is the total size of these keys and their values, in bytes.
	values map[string]Value
	size   int
	// reached is the revision up to which the reader has delivered everything. Only snapshots and events raise it, never a progress
	// response: a member that withholds events may still answer progress requests, with a revision past those events.
	reached int64
	// quietUntil is the revision up to which a member's progress responses have reported no further event, or zero. It only decides where
	// the reader resumes; see progress.go.
	quietUntil int64
	// readAt is the revision of the reader's last snapshot. At that revision the reader is right, whatever the other one has.
	readAt int64
	// member is the member that the reader is attached to or is trying; nil if none. attached is nil until the member has confirmed the
	// watch.
	member   *member
	attached *attachment
	// proven is when the reader was last known to have delivered everything.
	proven time.Time
	// checked is the start of the last probe or snapshot that found nothing wrong. It is later than proven while the member does not answer
	// progress requests.
	checked time.Time
}

// current reports whether the reader has read the history that the state belongs to.
func (s *state) current(p *position) bool { return p.history == s.history }

// errDiffer means that one of two readers lost a change. There is no telling which, so the reader that notices rereads the keys. If they
// still differ, the other reader does too.
var errDiffer = errors.New("two members did not deliver the same changes")

// apply applies events that a reader received. If the reader lost a change, apply fails before its keys are shown.
func (s *state) apply(p *position, events []*mvccpb.Event) error {
	known := p.reached
	for _, event := range events {
		// A watch begins at the revision that was reached, so its first events may be known already.
		if event.Kv.ModRevision <= known {
			continue
		}
		if s.differs(p, event.Kv.ModRevision) {
			return errDiffer
		}
		if event.Type == clientv3.EventTypeDelete {
			p.remove(string(event.Kv.Key))
		} else {
			s.put(p, event.Kv)
		}
		s.touch(p, string(event.Kv.Key))
		p.reached = event.Kv.ModRevision
	}
	if p.reached != p.readAt && s.differs(p, p.reached+1) {
		return errDiffer
	}
	return nil
}

// differs reports whether the two readers disagree. p has received every event below the revision before. So if the other
// reader's revision is at least p.reached and below before, both must have the same keys.
func (s *state) differs(p *position, before int64) bool {
	o := s.other(p)
	mustAgree := p.reached <= o.reached && o.reached < before
	return s.current(o) && mustAgree && len(s.unequal) > 0
}

// replace replaces a reader's keys with a snapshot. begun is when the read began.
func (s *state) replace(p *position, resp *pb.RangeResponse, begun time.Time) {
	before := p.values
	p.values = make(map[string]Value, len(resp.Kvs))
	p.size = 0
	for _, kv := range resp.Kvs {
		s.put(p, kv)
	}
	s.touchReplaced(p, before)
	p.history, p.reached, p.proven = s.history, resp.Header.Revision, begun
	p.checked = begun
	if s.responded.IsZero() {
		s.responded = time.Now()
	}
	p.quietUntil, p.readAt = 0, p.reached
	if p.reached == s.ahead.reached {
		s.show(p)
	}
	s.clusterID = resp.Header.GetClusterId()
}

func (p *position) remove(key string) {
	if old, exists := p.values[key]; exists {
		p.size -= len(key) + len(old.Value)
		delete(p.values, key)
	}
}

func (s *state) put(p *position, kv *mvccpb.KeyValue) {
	f := factOf(kv)
	p.remove(f.key)
	p.values[f.key] = f.value
	p.size += len(kv.Key) + len(kv.Value)
	if f.at > s.newest.at {
		s.newest = f
	}
}

// other returns the other reader's position.
func (s *state) other(p *position) *position {
	if p == s.positions[0] {
		return s.positions[1]
	}
	return s.positions[0]
}

// snapshot returns the snapshot of the state, without its values.
func (s *state) snapshot() Snapshot {
	next := Snapshot{ClusterID: s.clusterID, History: s.history.number, Responded: s.responded}
	for _, p := range s.positions {
		if !s.current(p) {
			continue
		}
		if !s.current(s.ahead) || p.reached > s.ahead.reached {
			s.show(p)
		}
		if a := p.attached; a != nil {
			next.Endpoint = cmp.Or(next.Endpoint, a.member.endpoint)
			next.Healthy = next.Healthy || !a.unproven
			next.Confirmed = next.Confirmed || a.confirmed
		}
		if p.proven.After(next.Proven) {
			next.Proven = p.proven
		}
	}
	next.Revision = s.ahead.reached
	return next
}
