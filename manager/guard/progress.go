package guard

import (
	"slices"
	"time"

	"go.etcd.io/etcd/api/v3/mvccpb"
)

// If most probes are brief, the revision that the reader of a quiet prefix has reached can be minutes old. It may be compacted, and if not,
// a watch from there makes etcd decode all later writes of the cluster, under the lock that new writes need. So the reader resumes from a
// recent progress response. Brief probes trust those too, and the next comparison checks them.

// progressSettles is well above the 100 ms after which etcd sends more events to a watch that is behind.
const progressSettles = 500 * time.Millisecond

// progressMark is the revision of a progress response, and when that arrived.
type progressMark struct {
	revision int64
	at       time.Time
}

// resumeRevision returns the revision from which the reader watches on another member.
func (p *position) resumeRevision() int64 { return max(p.reached, p.quietUntil) }

// recordProgress trusts a progress response once a later one has followed it, with no event in between. Before etcd 3.4.25 and 3.5.8, it
// can overtake the events of a watch that is behind. The caller holds the watch's lock.
func (a *attachment) recordProgress(revision int64) {
	a.progress = revision
	isNeeded := a.isRarelyCompared && !a.noProgress
	if !isNeeded || time.Since(a.unsettled.at) < progressSettles {
		return
	}

	a.position.quietUntil = max(a.position.quietUntil, a.unsettled.revision)
	a.unsettled = progressMark{revision: revision, at: time.Now()}
}

// forgetProgress is for an event, which either is newer than the progress responses or refutes them. The caller holds the watch's lock.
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
