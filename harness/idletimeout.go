package harness

import (
	"slices"
	"time"

	"github.com/stormwatch/stormwatch/harness/internal/model/delivery"
	"github.com/stormwatch/stormwatch/harness/internal/model/run"
	"github.com/stormwatch/stormwatch/harness/record"
	"github.com/stormwatch/stormwatch/internal/format"
)

// RequireIdleTimeout blocks until the manager reports, after the fault began, that a watch on the cluster reached its idle timeout. If it
// does not, the scenario ends; the "idle timeout" check judges that, and whether a report was early or late. If no watch falls silent for
// that long, the run is skipped unless it fails. For a manager without an idle timeout it requires nothing and does not block.
//
// Each further call for the same cluster waits for another report.
func (i *Injection) RequireIdleTimeout(c *Cluster) {
	const oracle = run.IdleTimeoutReported
	const addMethod = "if that is its idle timeout, give the error the method IdleTimeout() time.Duration"
	w := i.world
	timeout := w.Timing().IdleTimeout
	if timeout == 0 {
		w.noteGap(oracle, "the manager declares no idle timeout; if it has one, set IdleTimeout in its candidate's Timing")
		return
	}

	again := slices.Contains(i.idleClusters, c)
	s := i.awaitReaction(c, again)
	reached := s.longest >= timeout-w.Bounds().IdleLate()
	overdue := again && s.overdue
	switch {
	case s.report != nil && !overdue:
		i.idleClusters = append(i.idleClusters, c)
		w.expect(run.Expectation(oracle, c.Name(), record.Passed, "said on %s after %s", c, record.Stamp(s.report.At-i.startedAt)))
	case again:
		w.skipUnlessFailed("its idle timeout fired, but no later report was seen in time: either its timer is not set to the same " +
			"timeout again, or it repeats an equal error, which does not change its view")
	case s.otherError != nil && reached:
		w.expect(run.Expectation(oracle, c.Name(), record.Failed, "after %s of silence the view of %s had the error %q; %s",
			record.Stamp(s.longest), c, s.otherError.Text, addMethod))
	case s.otherError != nil:
		w.skipUnlessFailed("the manager gave up its watch before its idle timeout of %v, with the error %q; %s",
			timeout, s.otherError.Text, addMethod)
	case s.moved && !reached:
		w.skipUnlessFailed("the manager left the silent member before its idle timeout of %v", timeout)
	case s.moved || s.longest > timeout+w.Bounds().IdleLate():
		w.expect(run.Expectation(oracle, c.Name(), record.Failed, "no view of %s reported an idle timeout after %s of silence; %s",
			c, record.Stamp(s.longest), describeCluster(w.run.Recorder, c, w.Elapsed())))
	case s.ownKey != "":
		w.skipUnlessFailed("the client's own writes to %s keep its watch busy, so it is never silent for its idle timeout of %v",
			format.Value(s.ownKey), timeout)
	default:
		w.skipUnlessFailed("no watch on %s was silent for the idle timeout of %v during %s", c, timeout, i)
	}
}

// awaitReaction waits until the manager has reported an idle timeout or left its member, or a silence should have made it do so.
func (i *Injection) awaitReaction(c *Cluster, again bool) (s silence) {
	w := i.world
	since := i.startedAt
	// One write of the client's own may restart its timer. If a second does, the watch is too busy.
	limit := 2 * (w.Timing().IdleTimeout + 2*w.Bounds().IdleLate())
	if again { // the client may still be on its way to the next member
		since = w.Elapsed() + 1
		limit += w.Bounds().Attach()
	}

	look := func() {
		w.run.Recorder.Look(func(r *record.Record) { s = silenceSince(r, c.Name(), since) })
	}
	w.await(since+limit-w.Elapsed(), func() bool {
		look()
		return s.report != nil || s.moved && !again
	})
	if s.report == nil && s.moved { // the view may show the reason at the next look
		w.Sleep(w.Bounds().IdleLate())
		look()
	}
	return s
}

// silence is what the manager's watches on a cluster have received since a fault began, and how the manager has reacted.
type silence struct {
	longest time.Duration // the longest time in which a watch got nothing
	ownKey  string        // a key that the manager both writes and watches, if any

	report     *record.ViewError // the first error that names an idle timeout
	otherError *record.ViewError // the last other error
	moved      bool              // a watch went to another member
	overdue    bool              // the report came more than a timeout after the one before, in the same silence of one watch
}

func silenceSince(r *record.Record, cluster string, since time.Duration) silence {
	s := silence{moved: len(r.Moved(cluster, since, r.End)) > 0}
	var previous time.Duration // of the last report before since
	for _, e := range r.Errors {
		switch {
		case e.Cluster != cluster:
		case e.At < since && e.Idle > 0:
			previous = e.At
		case e.At < since:
		case e.Idle == 0:
			s.otherError = &e
		case s.report == nil:
			s.report = &e
		}
	}

	for _, w := range r.Watches {
		if w.Cluster != cluster || r.OfThing(w) {
			continue
		}
		last := record.Silence{From: w.Last, To: r.Ended(w.Closed)}
		for _, gap := range append(slices.Clip(w.Silences), last) {
			if gap.To > since {
				s.longest = max(s.longest, gap.To-gap.From)
			}
			if s.report != nil && gap.From+r.Timing.IdleTimeout/2 < previous && s.report.At <= gap.To {
				s.overdue = s.report.At-previous > r.Timing.IdleTimeout+2*r.Bounds().IdleLate()
			}
		}
	}

	s.ownKey = keyChangedDuringPause(r, cluster)
	return s
}

// keyChangedDuringPause returns the key of the manager's last event, if that came while the workload was paused. Only managers write then.
func keyChangedDuringPause(r *record.Record, cluster string) string {
	log := r.DeliveryLog(cluster)
	pause := slices.IndexFunc(r.Rests, func(rest record.Rest) bool { return rest.Cluster == cluster && rest.To < 0 })
	if log == nil || pause < 0 {
		return ""
	}

	quietFrom := r.Rests[pause].From + r.Bounds().Calm()
	for _, u := range slices.Backward(log.Updates) {
		if u.At <= quietFrom {
			break
		}
		if u.Source == delivery.Event {
			return u.Key
		}
	}
	return ""
}
