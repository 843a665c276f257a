package diagnosis

import (
	"fmt"
	"slices"
	"time"

	"github.com/stormwatch/stormwatch/harness/internal/model/delivery"
	"github.com/stormwatch/stormwatch/harness/internal/model/rule"
	"github.com/stormwatch/stormwatch/harness/internal/model/run"
	"github.com/stormwatch/stormwatch/harness/oracle"
	"github.com/stormwatch/stormwatch/harness/record"
)

// This file has the facts about what etcd delivered, and about the errors that it returned instead.

// lacksData reports whether the failure may come from data that the client did not get.
func (f *failure) lacksData() bool {
	return f.stale() || f.hasRule(rule.MissedUpdates, rule.RefusedRequest) || f.fromCheck(oracle.Availability{}) || f.crashed()
}

// received reports whether the client got data between an instant and the failure, from a read or from anywhere.
func (f *failure) received(since time.Duration, read bool) bool {
	return slices.ContainsFunc(f.log.Updates, func(u delivery.Update) bool {
		return since <= u.At && u.At <= f.v.At && (!read || u.Source == delivery.Read)
	})
}

// crashed reports whether the failure is an exit of the program.
func (f *failure) crashed() bool { return f.v.Oracle == run.NoCrash.String() }

// mishandled reports whether the failure can be put down to an error that etcd returned at some instants: the client exited because of it,
// ran into it again, or had the time and the means to react.
func (f *failure) mishandled(errors []time.Duration) bool {
	first, last := errors[0], errors[len(errors)-1]
	if f.crashed() {
		return f.v.At-last < f.Bounds().Attach()
	}
	return len(errors) > 1 || first+prompt < f.v.At && !f.hindered(first)
}

// readAgain reports whether the client read keys between an instant and the end of the violation.
func (f *failure) readAgain(since time.Duration) bool {
	return slices.ContainsFunc(f.log.Updates, func(u delivery.Update) bool {
		return u.Source == delivery.Read && since <= u.At && u.At <= max(f.v.At, f.violation.To)
	})
}

// triedToRead reports whether a read of the client failed or had to wait, between an instant and the failure.
func (f *failure) triedToRead(since time.Duration) bool {
	return slices.ContainsFunc(f.waits(since, "range"), func(w delivery.Wait) bool { return w.Failed || f.lasted(w) > prompt })
}

func expiredToken(f *failure) string {
	refused := f.markTimes(delivery.TokenRefused, 0)
	if !f.lacksData() && !f.hasRule(rule.OwnKeyLate) || len(refused) == 0 || f.received(refused[len(refused)-1], false) ||
		!f.mishandled(refused) {
		return ""
	}
	// A token from just before the refusal was too new for its member (etcd #18437).
	if f.countSent(record.Requests, "authenticate", refused[0]-f.Timing.Heartbeat, f.v.At) > 0 {
		return ""
	}
	return fmt.Sprintf("etcd refused its token from %s on, and it did not log in again.", record.Stamp(refused[0]))
}

func compactedRevision(f *failure) string {
	refused := slices.DeleteFunc(f.markTimes(delivery.Compacted, 0), f.readAgain)
	if !f.lacksData() || len(refused) == 0 || !f.mishandled(refused) {
		return ""
	}
	last := refused[len(refused)-1]
	c, known := f.missingUpdate()
	w, _, watched := f.lastWatch()
	movedOn := known && watched && last < w.From && last < c.Begun // the update was due on a later watch
	if movedOn || f.triedToRead(last+1) && !f.hasRule(rule.RefusedRequest) {
		return ""
	}
	return fmt.Sprintf("etcd refused its revision as compacted at %s, and it did not read its keys again.", record.Stamp(refused[0]))
}

func revisionWentBack(f *failure) string {
	for _, restore := range f.Restores {
		for _, w := range f.Watches {
			waits := w.Cluster == restore.Cluster && w.Ahead && restore.At <= w.Opened && w.Opened <= f.v.At
			if waits && restore.Cluster == f.v.Cluster && (f.stale() || f.fromCheck(oracle.NothingLost{})) &&
				!f.readAgain(restore.At) && !f.triedToRead(w.Opened) {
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
		if s.At > f.v.At || had == 0 || !slices.ContainsFunc(f.Commits, skipped) {
			continue
		}
		if f.triedToRead(s.At) { // a client may watch first, and read afterwards
			return ""
		}
		return fmt.Sprintf("It had revision %d of %s, and its new watch began at %d.", had, s.Range, s.Revision)
	}
	return byRule(rule.MissedUpdates)(f)
}

func replayedEvents(f *failure) string {
	if !f.fromCheck(oracle.NoWayBack{}) || len(f.Restores) > 0 {
		return ""
	}
	for _, s := range f.log.Starts {
		if s.At > f.v.At || s.At+f.Bounds().Usual() <= f.v.At {
			continue
		}
		var last int64 // the revision of what it had received last
		had, replayed := f.newestRevision(s.Range, s.At, s.At), false
		for _, u := range f.log.Updates {
			switch event := u.Source == delivery.Event; {
			case !s.Has(u.Key) && !u.Has(s.Key):
			case u.At < s.At || u.At == s.At && !event:
				last = u.Revision
			case event && u.At <= f.v.At+prompt && u.Revision < had:
				replayed = true
			}
		}
		if replayed && s.Revision < last { // otherwise it resumed where it was, and a read had taken it back
			return fmt.Sprintf("It had revision %d of %s, and its new watch began at %d.", had, s.Range, s.Revision)
		}
	}
	return ""
}

// missingUpdate returns the update that a stale view lacked at the failure. If its subject has been deleted since, that is the deletion,
// with the subject's key.
func (f *failure) missingUpdate() (c record.Commit, ok bool) {
	t, ok := f.TenureAt(f.v.Cluster, f.v.At)
	if !ok || !f.stale() && !f.hasRule(rule.FalseClaim) {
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
