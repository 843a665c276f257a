package guard

import (
	"slices"
	"time"

	"go.etcd.io/etcd/api/v3/mvccpb"
)

// A probe that reads a single key does not advance a reader's revision. If most probes are of that kind, the revision of a reader on a
// quiet prefix can be minutes old, and may be compacted. Even if it is not, a watch from that revision makes etcd decode all later writes
// of the cluster, under the lock that new writes need. So the reader resumes from the revision of a recent progress response instead. The
// next full comparison checks that this skipped nothing.

// progressSettles is the minimum time between a progress response and the later one that makes it trusted. It is well above the 100 ms
// after which etcd sends more events to a watch that is behind.
const progressSettles = 500 * time.Millisecond

// progressMark is the revision of a progress response, and when that arrived.
type progressMark struct {
	revision int64
	at       time.Time
}

// resumeRevision returns the revision from which the reader watches on another member.
func (p *position) resumeRevision() int64 { return max(p.reached, p.quietUntil) }

// recordProgress records a progress response. The reader may resume from its revision only once a later response has followed it, with no
// event in between. The reason is that before etcd 3.4.25 and 3.5.8, a progress response can overtake the events of a watch that is behind.
// The caller holds the watch's lock.
func (a *attachment) recordProgress(revision int64) {
	a.progress = revision
	isNeeded := a.isRarelyCompared && !a.noProgress
	if !isNeeded || time.Since(a.unsettled.at) < progressSettles {
		return
	}

	a.position.quietUntil = max(a.position.quietUntil, a.unsettled.revision)
	a.unsettled = progressMark{revision: revision, at: time.Now()}
}

// forgetProgress discards the recorded progress responses when an event arrives. The event is either newer than they are, or proves them
// wrong. The caller holds the watch's lock.
func (a *attachment) forgetProgress() {
	a.position.quietUntil = 0
	a.unsettled = progressMark{}
}

// wouldSkip reports whether a comparison has found a write that the reader lacks, and would not get by resuming. For deletions, see
// mayHaveDiverged.
func (p *position) wouldSkip(r result) bool {
	return slices.ContainsFunc(r.recent, func(kv *mvccpb.KeyValue) bool {
		return p.reached < kv.ModRevision && kv.ModRevision <= p.quietUntil
	})
}
