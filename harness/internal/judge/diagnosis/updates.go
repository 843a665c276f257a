package diagnosis

import (
	"fmt"
	"slices"
	"time"

	"github.com/stormwatch/stormwatch/harness/internal/model/delivery"
	"github.com/stormwatch/stormwatch/harness/internal/model/rule"
	"github.com/stormwatch/stormwatch/harness/internal/model/runstate"
	"github.com/stormwatch/stormwatch/harness/record"
)

// This file has the rules for what etcd delivered, and for the errors that it returned instead.

// mayLackData holds if the failure may come from data that the client did not get.
func mayLackData(f *failure) bool {
	hasOldData := viewWasStale(f) || f.hasRule(rule.MissedUpdates, rule.RefusedRequest)
	return hasOldData || wasUnavailable(f) || crashed(f)
}

// wasStaleOrIncomplete holds if the view lacked an update, whether a check of staleness or the check "nothing lost" found that.
func wasStaleOrIncomplete(f *failure) bool {
	return viewWasStale(f) || f.fromCheck(rule.NothingLost)
}

// received reports whether etcd delivered any data to the manager between the time since and the failure.
func (f *failure) received(since time.Duration) bool {
	return slices.ContainsFunc(f.log.Updates, func(u delivery.Update) bool { return between(u.At, since, f.v.At) })
}

// mishandled reports whether the failure can be blamed on how the manager handled an error that etcd returned at the given times. That is
// so if the manager exited right after the error, got the error repeatedly, or had enough time to react and was not blocked.
func (f *failure) mishandled(errors []time.Duration) bool {
	if len(errors) == 0 {
		return false
	}

	first, last := errors[0], errors[len(errors)-1]
	if crashed(f) {
		return f.v.At-last < f.Bounds().Attach()
	}
	return len(errors) > 1 || first+prompt < f.v.At && !f.hindered(first)
}

// lackedKeys returns a predicate that reports whether a call's range may include the keys that the view lacked. Calls for other keys are
// irrelevant to the diagnosis. A zero range means that the call's keys are unknown, and so may match.
func (f *failure) lackedKeys() func(delivery.Range) bool {
	w, known := f.lastWatch()
	return func(keys delivery.Range) bool { return !known || keys == delivery.Range{} || overlap(keys, w.Range) }
}

// readAgain reports whether the manager read the keys that its view lacked, between the time since and the end of the violation.
func (f *failure) readAgain(since time.Duration) bool {
	isLacked := f.lackedKeys()
	return slices.ContainsFunc(f.log.Updates, func(u delivery.Update) bool {
		return u.Source == delivery.Read && between(u.At, since, max(f.v.At, f.violation.To)) && isLacked(u.Range)
	})
}

// troubledReads returns the reads of the keys that the view lacked which failed or were slow, between the time since and the failure.
func (f *failure) troubledReads(since time.Duration) []delivery.Wait {
	isLacked := f.lackedKeys()
	return filter(f.waits(since, "range"), func(w delivery.Wait) bool { return isLacked(w.Keys) && (w.Failed || f.lasted(w) > prompt) })
}

func (f *failure) triedToRead(since time.Duration) bool { return len(f.troubledReads(since)) > 0 }

var expiredToken = rules{
	when(mayLackDataOrKey, mishandledRefusedToken).unless(gotDataAfterRefusal, loggedInAgain).say(func(f *failure) string {
		return fmt.Sprintf("etcd refused its token from %s on, and it did not log in again.", record.Stamp(f.tokenRefusals()[0]))
	}),
}

func (f *failure) tokenRefusals() []time.Duration { return f.markTimes(delivery.TokenRefused, 0) }

func mayLackDataOrKey(f *failure) bool       { return mayLackData(f) || f.hasRule(rule.OwnKeyLate) }
func mishandledRefusedToken(f *failure) bool { return f.mishandled(f.tokenRefusals()) }
func gotDataAfterRefusal(f *failure) bool    { return f.received(slices.Max(f.tokenRefusals())) }

// loggedInAgain holds if the manager logged in after its token was first refused. A login just before the refusal counts too, because a
// member may refuse a token that is too new for it (etcd #18437).
func loggedInAgain(f *failure) bool {
	return f.countSent(delivery.Requests, "authenticate", f.tokenRefusals()[0]-f.Timing.Heartbeat, f.v.At) > 0
}

var compactedRevision = rules{
	when(mayLackData, mishandledCompaction).unless(updateWasDueOnLaterWatch, triedToReadAfterCompaction, updateCameInRead).say(
		func(f *failure) string {
			return fmt.Sprintf("etcd refused its revision as compacted at %s, and it did not read its keys again.",
				record.Stamp(f.compactions()[0]))
		}),
	when(wasStaleOrIncomplete, newWatchSkippedUpdate).unless(triedToReadAfterNewWatch).say(func(f *failure) string {
		start, _, _ := f.skippingWatch()
		if refused := f.compactions(); len(refused) > 0 && refused[0] <= start.At {
			return fmt.Sprintf("etcd refused its revision as compacted at %s. It watched again, although no read had succeeded.",
				record.Stamp(refused[0]))
		}
		return ""
	}),
}

// compactions returns the instants at which etcd refused a compacted revision, and after which the client did not read again.
func (f *failure) compactions() []time.Duration {
	return slices.DeleteFunc(f.markTimes(delivery.Compacted, 0), f.readAgain)
}

func mishandledCompaction(f *failure) bool { return f.mishandled(f.compactions()) }

func updateWasDueOnLaterWatch(f *failure) bool {
	c, known := f.missingUpdate()
	w, watched := f.lastWatch()
	return known && watched && slices.Max(f.compactions()) < min(w.From, c.Begun)
}

func triedToReadAfterCompaction(f *failure) bool {
	return f.triedToRead(slices.Max(f.compactions())+1) && !f.hasRule(rule.RefusedRequest)
}

var revisionWentBack = rules{when(wasStaleOrIncomplete).say(findWatchAheadOfRestore)}

// findWatchAheadOfRestore looks for a watch that waited for a revision from before a restore. Either the client tried no new read, or it
// kept that watch whatever it read, as a client does that checks its watch only for being behind.
func findWatchAheadOfRestore(f *failure) string {
	for _, restore := range f.Restores {
		neverRead := !f.readAgain(restore.At) && slices.ContainsFunc(f.watches(), func(w record.Watch) bool {
			return w.Ahead && between(w.Opened, restore.At, f.v.At) && !f.triedToRead(w.Opened)
		})
		if restore.Cluster == f.v.Cluster && (neverRead || f.readBehindItsWatch(restore.At)) {
			return fmt.Sprintf("etcd went back to revision %d at %s, and its watch waited for a later one.",
				restore.Revision, record.Stamp(restore.At))
		}
	}
	return ""
}

// readBehindItsWatch reports whether the manager's last watch began after the time since, and a later read showed that etcd had not
// reached that watch's revision.
func (f *failure) readBehindItsWatch(since time.Duration) bool {
	isLacked := f.lackedKeys()
	starts := filter(f.log.Starts, func(s delivery.Start) bool { return between(s.At, since, f.v.At) && isLacked(s.Range) })
	if len(starts) == 0 {
		return false
	}
	last := starts[len(starts)-1]
	return slices.ContainsFunc(f.log.Updates, func(u delivery.Update) bool {
		return u.Source == delivery.Read && between(u.At, last.At, f.v.At-prompt) && u.Revision+1 < last.Revision
	})
}

// newestRevision returns the highest revision of keys that the manager had received. It considers all deliveries before the time events,
// and also the reads up to the time reads.
func (f *failure) newestRevision(keys delivery.Range, events, reads time.Duration) (revision int64) {
	for _, u := range f.log.Updates {
		inTime := u.At < events || u.Source != delivery.Event && u.At <= reads
		if inTime && overlap(keys, u.Range) {
			revision = max(revision, u.Revision)
		}
	}
	return revision
}

func overlap(a, b delivery.Range) bool { return a.Has(b.Key) || b.Has(a.Key) }

var missedUpdates = rules{
	when(wasStaleOrIncomplete, newWatchSkippedUpdate).unless(triedToReadAfterNewWatch).say(func(f *failure) string {
		start, had, _ := f.skippingWatch()
		return fmt.Sprintf("It had revision %d of %s, and its new watch began at %d.", had, start.Range, start.Revision)
	}),
	broke(rule.MissedUpdates).when(wasStaleOrIncomplete).unless(newWatchSkippedUpdate),
}

// skippingWatch returns the last watch whose start revision skipped an update that the manager lacked. had is the newest revision that the
// manager had apart from that watch.
func (f *failure) skippingWatch() (start delivery.Start, had int64, ok bool) {
	missing, _ := f.missingUpdate()
	for _, s := range slices.Backward(f.log.Starts) {
		had := f.newestRevision(s.Range, s.At, f.v.At)
		skipped := func(c record.Commit) bool {
			isLacked := c.Cluster == f.v.Cluster && (!viewWasStale(f) || c == missing)
			isInGap := had < c.Revision && c.Revision < s.Revision
			return isLacked && isInGap && s.Has(c.Key)
		}
		if s.At <= f.v.At && had > 0 && slices.ContainsFunc(f.Commits, skipped) {
			return s, had, true
		}
	}
	return start, 0, false
}

func newWatchSkippedUpdate(f *failure) bool { _, _, ok := f.skippingWatch(); return ok }

// triedToReadAfterNewWatch holds if a read failed or was slow after the new watch had started. The manager may be designed to watch first
// and read afterwards. A read that ended just as the watch started does not count: it is what has made the manager move its watch.
func triedToReadAfterNewWatch(f *failure) bool {
	start, _, _ := f.skippingWatch()
	return slices.ContainsFunc(f.troubledReads(start.At), func(w delivery.Wait) bool {
		return w.From >= start.At-f.Bounds().DeliveryTime() || w.To > start.At+f.Bounds().DeliveryTime()
	})
}

var errorNotRetried = rules{when(viewWasStale).unless(updateWasDelivered).say(findIgnoredRead)}

// findIgnoredRead looks for a failed first read, after which the manager started its watch, and never tried to read again.
func findIgnoredRead(f *failure) string {
	reads := f.troubledReads(0)
	watch, hasWatch := f.lastWatch()
	if len(reads) == 0 || !hasWatch {
		return ""
	}
	last := reads[len(reads)-1]
	missing, _ := f.missingUpdate()
	if !last.Failed || last.To > watch.From || missing.At > watch.From || f.readAgain(f.tenure().From) {
		return ""
	}
	return fmt.Sprintf("Its read of %s failed at %s. It watched from then on, and never read the keys.", watch.Range, record.Stamp(last.To))
}

var replayedEvents = rules{when(viewWentBack).say(findReplayingWatch)}

// findReplayingWatch looks for a recent watch that began before what the client had, and delivered older events.
func findReplayingWatch(f *failure) string {
	for _, s := range f.log.Starts {
		if s.At > f.v.At || s.At+f.Bounds().SteadyStateLimit() <= f.v.At {
			continue
		}
		var last int64 // the revision of the last delivery before the watch started
		had, replayed := f.newestRevision(s.Range, s.At, s.At), false
		for _, u := range f.log.Updates {
			switch event := u.Source == delivery.Event; {
			case !overlap(s.Range, u.Range):
			case u.At < s.At || u.At == s.At && !event:
				last = u.Revision
			case event && u.At <= f.v.At+prompt && u.Revision < had:
				replayed = true
			}
		}
		// If the watch started at or after the last delivered revision, it resumed correctly, and an earlier read had returned old data.
		if replayed && s.Revision < last {
			return fmt.Sprintf("It had revision %d of %s, and its new watch began at %d.", had, s.Range, s.Revision)
		}
	}
	return ""
}

func lackedUpdate(f *failure) bool { _, ok := f.missingUpdate(); return ok }

// missingUpdate returns the oldest update that the stale view lacked at the failure. If that update's entry was deleted before the failure,
// it returns the deletion instead, with Key set to the entry's key.
func (f *failure) missingUpdate() (c record.Commit, ok bool) {
	t, ok := f.TenureAt(f.v.Cluster, f.v.At)
	if !ok || !viewWasStale(f) && !f.hasRule(rule.FalseClaim) {
		return c, false
	}
	points := runstate.WithoutDrops(f.Record).Staleness(t)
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
