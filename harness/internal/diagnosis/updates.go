package diagnosis

import (
	"fmt"
	"slices"
	"time"

	"github.com/stormwatch/stormwatch/harness/internal/delivery"
	"github.com/stormwatch/stormwatch/harness/internal/format"
	"github.com/stormwatch/stormwatch/harness/internal/rule"
	"github.com/stormwatch/stormwatch/harness/internal/run"
	"github.com/stormwatch/stormwatch/harness/oracle"
	"github.com/stormwatch/stormwatch/harness/record"
)

// This file has the facts about what etcd delivered, and about the errors that it returned instead.

// lacksData reports whether the failure may come from data that the client did not get.
func (f *failure) lacksData() bool {
	return f.stale() || f.hasRule(rule.MissedUpdates, rule.RefusedRequest) || f.fromCheck(oracle.Availability{}) ||
		f.v.Oracle == run.NoCrash.String()
}

// received reports whether the client got data between an instant and the failure, from a read or from anywhere.
func (f *failure) received(since time.Duration, read bool) bool {
	return slices.ContainsFunc(f.log.Updates, func(u delivery.Update) bool {
		return since <= u.At && u.At <= f.v.At && (!read || u.Source == delivery.Read)
	})
}

func expiredToken(f *failure) string {
	refused := f.markTimes(delivery.TokenRefused, 0)
	if !f.lacksData() && !f.hasRule(rule.OwnKeyLate) || len(refused) == 0 || f.received(refused[len(refused)-1], false) ||
		f.countSent(record.Requests, "authenticate", refused[0], f.v.At) > 0 {
		return ""
	}
	return fmt.Sprintf("etcd refused its token from %s on, and it did not log in again.", record.Stamp(refused[0]))
}

func compactedRevision(f *failure) string {
	refused := f.markTimes(delivery.Compacted, 0)
	i := slices.IndexFunc(refused, func(at time.Duration) bool { return !f.received(at, true) })
	if !f.lacksData() || i < 0 {
		return ""
	}
	return fmt.Sprintf("etcd refused its revision as compacted at %s, and it did not read its keys again.", record.Stamp(refused[i]))
}

func revisionWentBack(f *failure) string {
	for _, restore := range f.Restores {
		for _, w := range f.Watches {
			waits := w.Cluster == restore.Cluster && w.Ahead && restore.At <= w.Opened && w.Opened <= f.v.At
			if waits && restore.Cluster == f.v.Cluster && !f.received(restore.At, true) &&
				(f.stale() || f.fromCheck(oracle.NothingLost{})) {
				return fmt.Sprintf("etcd went back to revision %d at %s, and its watch waited for a later one.",
					restore.Revision, record.Stamp(restore.At))
			}
		}
	}
	return ""
}

// newestRevision returns the highest revision of a range that the client had from events before an instant, or from reads before another.
func (f *failure) newestRevision(keys delivery.Range, events, reads time.Duration) (revision int64) {
	for _, u := range f.log.Updates {
		if (u.At < events || u.Source != delivery.Event && u.At <= reads) && (keys.Has(u.Key) || u.Has(keys.Key)) {
			revision = max(revision, u.Revision)
		}
	}
	return revision
}

func missedUpdates(f *failure) string {
	if !f.stale() && !f.fromCheck(oracle.NothingLost{}) {
		return ""
	}
	missing, _ := f.missingUpdate()
	for _, s := range slices.Backward(f.log.Starts) {
		had := f.newestRevision(s.Range, s.At, f.v.At)
		skipped := func(c record.Commit) bool {
			return c.Cluster == f.v.Cluster && s.Has(c.Key) && had < c.Revision && c.Revision < s.Revision && (!f.stale() || c == missing)
		}
		if s.At <= f.v.At && had > 0 && slices.ContainsFunc(f.Commits, skipped) {
			return fmt.Sprintf("It had revision %d of %s, and its new watch began at %d.", had, s.Range, s.Revision)
		}
	}
	return byRule(rule.MissedUpdates)(f)
}

func replayedEvents(f *failure) string {
	for _, s := range f.log.Starts {
		had := f.newestRevision(s.Range, s.At, s.At)
		recent := s.At <= f.v.At && f.v.At < s.At+f.Bounds().Usual()
		if recent && s.Revision < had && f.fromCheck(oracle.NoWayBack{}) && len(f.Restores) == 0 {
			return fmt.Sprintf("It had revision %d of %s, and its new watch began at %d.", had, s.Range, s.Revision)
		}
	}
	return ""
}

// missingUpdate returns the update that a stale view lacked at the failure. If its subject has been deleted since, that is the deletion,
// with the subject's key.
func (f *failure) missingUpdate() (c record.Commit, ok bool) {
	t, ok := f.TenureAt(f.v.Cluster, f.v.At)
	if !ok || !f.stale() {
		return c, false
	}
	points := f.Staleness(t)
	i := slices.IndexFunc(points, func(p record.Point) bool { return p.At >= f.v.At && p.Staleness > 0 })
	if i < 0 {
		return c, false
	}
	c = points[i].Oldest
	key, last := c.Key, c
	for _, other := range f.Commits {
		if other.Cluster == c.Cluster && other.Subject == c.Subject && other.At <= f.v.At {
			if last = other; other.Key != "" {
				key = other.Key
			}
		}
	}
	if last.Value == "" {
		c = last
	}
	c.Key = key
	return c, c.Key != "" && c.Revision > 0
}

// describeDelivery describes the update that a stale view lacked, if etcd had delivered it from a source in good time.
func (f *failure) describeDelivery(source delivery.Source) (what string, at time.Duration) {
	c, ok := f.missingUpdate()
	i := slices.IndexFunc(f.log.Updates, func(u delivery.Update) bool {
		return u.Has(c.Key) && u.At >= c.Begun && (u.Revision == c.Revision || u.Source == delivery.Read && u.Revision > c.Revision)
	})
	if !ok || f.Viewless || i < 0 || f.log.Updates[i].Source != source || f.log.Updates[i].At+f.Bounds().Calm() > f.v.At {
		return "", 0
	}
	if c.Value == "" {
		return "the deletion of " + format.Value(c.Key), f.log.Updates[i].At
	}
	return fmt.Sprintf("revision %d of %s", c.Revision, format.Value(c.Key)), f.log.Updates[i].At
}

// neverShown reports whether the view stayed too stale until the end of the run.
func (f *failure) neverShown() bool { return f.violation.To >= f.Until(record.Tenure{To: -1}) }

func mergedSnapshot(f *failure) string {
	what, at := f.describeDelivery(delivery.Read)
	c, _ := f.missingUpdate()
	switch {
	case what == "":
		return ""
	case c.Value == "":
		return fmt.Sprintf("It read its keys at %s, after %s, and still showed the key.", record.Stamp(at), what)
	}
	// The read may have been a health check, unless a watch continued from it.
	continued := slices.ContainsFunc(f.log.Starts, func(s delivery.Start) bool {
		return s.Has(c.Key) && at <= s.At && s.At <= f.v.At && s.Revision > c.Revision
	})
	if !continued || !f.neverShown() {
		return ""
	}
	return fmt.Sprintf("It read its keys at %s, after the last write of %s, and still showed the old value.", record.Stamp(at),
		format.Value(c.Key))
}

func ignoredUpdate(f *failure) string {
	what, at := f.describeDelivery(delivery.Event)
	if what == "" {
		return ""
	}
	return fmt.Sprintf("Its watch delivered %s at %s, and it still showed the old value.", what, record.Stamp(at))
}
