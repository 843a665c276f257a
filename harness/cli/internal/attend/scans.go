package attend

import (
	"context"
	"slices"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"
)

// scanInterval is the pause between two scans of a healthy cluster, and the longest pause after an outage.
const scanInterval = time.Minute

// scans paces the search for events that the watches have missed. A scan makes etcd visit every key under the prefixes, so all members
// share one schedule. sess.mu guards all fields.
type scans struct {
	running bool
	lastEnd time.Duration
	pause   time.Duration // between scans after an outage; it doubles until the watches have caught up
}

// checkMissedEvents scans the prefixes through a member, if a scan is due. After an outage, the scan shows whether the watches have caught
// up with pendingRevision.
func (sess *Session) checkMissedEvents(ctx context.Context, kv pb.KVClient) {
	upTo, isDue := sess.beginScan()
	if !isDue {
		return
	}
	complete := true
	for _, prefix := range sess.prefixes {
		if !sess.scanPrefix(ctx, kv, prefix, upTo) {
			complete = false
		}
	}
	sess.endScan(upTo, complete)
}

// beginScan reports whether the caller must scan now, and up to which revision. Zero means that there is no upper limit.
func (sess *Session) beginScan() (upTo int64, isDue bool) {
	sess.mu.Lock()
	defer sess.mu.Unlock()
	s := &sess.scans
	// If every watch has delivered the pending revision or a later one, no scan is needed to show that they have caught up.
	mayBeBehind := func(prefix string) bool { return sess.state.next[prefix] <= sess.pendingRevision }
	if !slices.ContainsFunc(sess.prefixes, mayBeBehind) {
		sess.pendingRevision = 0
	}
	pause := s.pause
	if sess.pendingRevision == 0 {
		pause, s.pause = scanInterval, 0
	}
	// While the keys are being read again, the watches wait, so a scan would take every write for a missed one.
	if s.running || sess.Now()-s.lastEnd < pause || !sess.state.isLoaded() {
		return 0, false
	}
	s.running = true
	return sess.pendingRevision, true
}

// endScan records the end of a scan. complete is set if the scan has shown that the watches lack nothing up to revision upTo.
func (sess *Session) endScan(upTo int64, complete bool) {
	sess.mu.Lock()
	defer sess.mu.Unlock()
	s := &sess.scans
	s.running, s.lastEnd = false, sess.Now()
	switch {
	case !complete:
		s.pause = min(max(2*s.pause, time.Second), scanInterval)
	case sess.pendingRevision == upTo:
		sess.pendingRevision = 0
	}
}

// scanPrefix reports whether a member confirms that no key under a prefix was modified after the last event of the watches, up to revision
// upTo. If the member finds such a key, scanPrefix records its revision in state.missed.
func (sess *Session) scanPrefix(ctx context.Context, kv pb.KVClient, prefix string, upTo int64) bool {
	sess.mu.Lock()
	next := sess.state.next[prefix]
	sess.mu.Unlock()
	r, err := kv.Range(ctx, &pb.RangeRequest{
		Key: []byte(prefix), RangeEnd: []byte(clientv3.GetPrefixRangeEnd(prefix)), MinModRevision: next, MaxModRevision: upTo,
		KeysOnly: true, Limit: 1,
	})
	if err != nil || len(r.Kvs) == 0 {
		return err == nil
	}
	sess.mu.Lock()
	defer sess.mu.Unlock()
	if sess.state.missed.revision == 0 {
		sess.state.missed = missedWrite{found: time.Now(), prefix: prefix, revision: r.Kvs[0].ModRevision}
	}
	return false
}
