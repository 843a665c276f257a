package check

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/stormwatch/stormwatch/harness/internal/model/delivery"
	"github.com/stormwatch/stormwatch/harness/internal/model/disruption"
	"github.com/stormwatch/stormwatch/harness/internal/model/rule"
	"github.com/stormwatch/stormwatch/harness/record"
)

// This file finds a manager's idle timer in its traffic, so that the manager need not report when the timer fires. A manager also ends
// watches for other reasons, so one short watch proves nothing. But only an idle timer keeps a busy watch and ends every quiet one early:
//
//	                       busy           quiet
//	idle timer       ├──────────────┊────┤├────┤├────┤├────┤
//	periodic resync  ├────┤├────┤├──┊─┤├────┤├────┤├────┤
//	random resync    ├──┤├──────────┊──┤├─┤├───────────┤├───┤

// proofTimeouts is for how many idle timeouts the watches must be quiet before their ends can prove a wrong timer. A resync at random
// times may end a few watches early by chance, but hardly all of them for that long.
const proofTimeouts = 5

// A cancellation is a watch that the manager has ended itself. A broken stream is none, because clientv3 hides it from its caller.
type cancellation struct {
	delivery.Watch
	// silence is how long the watch had been silent. timer is how long an idle timer can have run by then. That is longer if the watch
	// never got a response, because the timer may have started with the end of the previous watch, before a pause or a read.
	silence, timer time.Duration
}

// viewWatches returns the manager's own end of the watches that feed its view of a cluster.
func viewWatches(r *record.Record, cluster string) []delivery.Watch {
	log := r.DeliveryLog(cluster)
	if log == nil {
		return nil
	}
	return slices.DeleteFunc(slices.Clone(log.Watches), func(w delivery.Watch) bool { return r.IsLockWatch(record.Watch{Key: w.Key}) })
}

// cancellations returns those of the watches that the manager ended during a period.
func cancellations(watches []delivery.Watch, during span) (all []cancellation) {
	for i, w := range watches {
		if !w.Cancelled || !between(w.Closed, during.From, during.To) {
			continue
		}

		since := w.SilentSince(w.Closed)
		c := cancellation{Watch: w, silence: w.Closed - since}
		if since == w.Requested {
			since = cmp.Or(lastActivity(watches[:i], w), since)
		}
		c.timer = w.Closed - since
		all = append(all, c)
	}
	return all
}

// lastActivity returns when the manager last got a response on one of w's predecessors, or ended one. It returns zero if there is none.
func lastActivity(earlier []delivery.Watch, w delivery.Watch) time.Duration {
	for _, previous := range slices.Backward(earlier) {
		switch {
		case previous.Range != w.Range || previous.Closed > w.Requested:
		case previous.Cancelled:
			return previous.Closed
		case len(previous.Responses) > 0:
			return previous.SilentSince(previous.Closed + 1)
		}
	}
	return 0
}

// isTimeout reports whether the manager ended the watch when its idle timeout was due. If it sets IdleUnreported, the declared timeout is
// only an upper bound, and half of it is enough.
func (c cancellation) isTimeout(r *record.Record) bool {
	declared, late := r.Timing.IdleTimeout, r.Bounds().IdleLate()
	wasDue := c.timer >= declared-late || r.Timing.IdleUnreported
	return wasDue && between(c.silence, declared/2-late, declared+late)
}

// falseTimeouts returns a violation for each watch that the manager ended after one idle timeout of silence, although the cluster was
// healthy. It leaves out a timeout that the manager has reported, because falseTimeout judges the reports.
func (t *tenure) falseTimeouts() (wrong []violation) {
	late := t.Bounds().IdleLate()
	for _, c := range cancellations(viewWatches(t.Record, t.cluster), span{From: t.From, To: t.To - 1}) {
		// If clientv3 has resumed the watch after a fault, the timer has been running since before that fault.
		silent := span{From: c.Closed - min(c.timer, t.Timing.IdleTimeout+late), To: c.Closed}
		wasHealthy := t.From <= silent.From && !t.faults.Overlaps(silent) && len(t.Restores) == 0
		isReported := hasIdleReport(t.manager, t.cluster, span{From: c.Closed - late, To: c.Closed + late})
		if IsTimeout(t.Record, c.silence) && wasHealthy && !isReported {
			text := fmt.Sprintf("at %s the manager ended its watch of %s after %s of silence, but no fault was in force: a false alarm",
				record.Stamp(c.Closed), c.Range, brief(c.silence))
			wrong = append(wrong, t.falseAlarm(c, text))
		}
	}
	return wrong
}

func (t *tenure) falseAlarm(c cancellation, text string) violation {
	return violation{rule: rule.FalseTimeout, trigger: rule.QuietCluster, cluster: t.cluster, at: c.Closed, text: text}
}

// falseTimers returns a violation for each timer that ends silent watches before the declared timeout, or that ends watches on a healthy
// cluster although progress responses may arrive on them.
func (t *tenure) falseTimers() (wrong []violation) {
	declared, late := t.Timing.IdleTimeout, t.Bounds().IdleLate()
	var silenced spans
	if !t.Timing.IdleUnreported {
		silenced = t.silencedPeriods()
	}

	for _, watches := range byRange(viewWatches(t.Record, t.cluster)) {
		for _, period := range silenced {
			if first, after, ok := t.findTimer(watches, period, timerLength(watches, period)); ok && after < declared-late {
				text := fmt.Sprintf("the manager ends its watch of %s after at most %s of silence, although it keeps a busy watch: "+
					"its idle timeout of %s fires early", first.Range, brief(after), brief(declared))
				wrong = append(wrong, violation{rule: rule.FalseTimeout, cluster: t.cluster, at: first.Closed, text: text})
			}
		}
		for _, period := range t.healthyPauses() {
			if first, after, ok := t.findTimer(watches, period, watchAge); ok && after <= declared+late {
				text := fmt.Sprintf("the manager ends its watch of %s after %s without an event, but no fault was in force: a false alarm",
					first.Range, brief(after))
				wrong = append(wrong, t.falseAlarm(first, text))
			}
		}
	}
	return wrong
}

// silencedPeriods returns the periods in which a fault kept the watches silent. Such a period ends early if the workload resumes.
func (t *tenure) silencedPeriods() spans {
	all := disruption.Union(silencingFaults(t.manager, t.cluster))
	for i := range all {
		for _, pause := range t.LoadPauses {
			if pause.Cluster == t.cluster && pause.To > all[i].From {
				all[i].To = min(all[i].To, pause.To)
			}
		}
	}
	return all
}

// timerLength returns a function for findTimer, which says how long an idle timer had run when it ended a watch in the quiet period.
//
// A watch that has had a response shows that time exactly. If there is such a watch, a pause before a later watch is therefore no excuse
// for ending that one early.
func timerLength(watches []delivery.Watch, quiet span) func(cancellation) time.Duration {
	ended := cancellations(watches, quiet)
	i := slices.IndexFunc(ended, func(c cancellation) bool { return len(c.Responses) > 0 })
	if i < 0 {
		return func(c cancellation) time.Duration { return c.timer }
	}
	return func(c cancellation) time.Duration { return min(c.timer, max(c.silence, ended[i].silence)) }
}

func watchAge(c cancellation) time.Duration { return c.Closed - c.Requested }

// findTimer looks at the watches of one range that began and ended within a quiet period. It returns the first of them, and the longest
// time after which the manager ended one, according to length. ok is true only if these ends prove a timer: they go on for the whole
// period, and the manager kept another watch for much longer.
func (t *tenure) findTimer(
	watches []delivery.Watch, quiet span, length func(cancellation) time.Duration,
) (first cancellation, longest time.Duration, ok bool) {
	quiet.To = min(quiet.To, t.To-1)
	declared := t.Timing.IdleTimeout
	ended := slices.DeleteFunc(cancellations(watches, quiet), func(c cancellation) bool { return c.Requested < quiet.From })
	if quiet.Length() < proofTimeouts*declared || len(ended) == 0 {
		return first, 0, false
	}
	for _, c := range ended {
		longest = max(longest, length(c))
	}

	var oldest time.Duration
	for _, w := range watches {
		// A watch that lasted for two timeouts of the quiet period has no such timer, even if it began earlier or ended later.
		if min(w.Closed, quiet.To)-max(w.Requested, quiet.From) > 2*declared {
			return first, 0, false
		}
		oldest = max(oldest, min(w.Closed, t.To)-w.Requested)
	}
	return ended[0], longest, oldest >= max(declared, longest*3/2)
}

// healthyPauses returns the periods in which the workload was paused, and nothing was wrong with the cluster.
func (t *tenure) healthyPauses() (all []span) {
	for _, pause := range t.LoadPauses {
		if pause.Cluster == t.cluster && len(t.Restores) == 0 {
			all = append(all, t.disrupted.Without(span{From: max(pause.From, t.From), To: min(t.Ended(pause.To), t.To)})...)
		}
	}
	return all
}

// byRange groups watches by their keys, in the order of each range's first watch.
func byRange(watches []delivery.Watch) (groups [][]delivery.Watch) {
	index := map[delivery.Range]int{}
	for _, w := range watches {
		if _, ok := index[w.Range]; !ok {
			index[w.Range] = len(groups)
			groups = append(groups, nil)
		}
		groups[index[w.Range]] = append(groups[index[w.Range]], w)
	}
	return groups
}
