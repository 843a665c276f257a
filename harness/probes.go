package harness

import (
	"fmt"
	"slices"
	"time"

	"github.com/stormwatch/stormwatch/harness/internal/kinds"
	"github.com/stormwatch/stormwatch/harness/internal/managers"
	"github.com/stormwatch/stormwatch/harness/internal/probes"
	"github.com/stormwatch/stormwatch/harness/internal/run"
	"github.com/stormwatch/stormwatch/harness/record"
)

// A probe counts only once T has passed since the last change. This file makes faults and runs last until enough probes have counted.

func (w *World) hasProbe() bool { return w.managers.Kind.Exec.Probe != "" }

func instances(r *record.Record) []*record.Record { return append([]*record.Record{r}, r.Others...) }

// probeCount returns the most probes of one instance that have counted since an instant.
func probeCount(r *record.Record, since time.Duration) (most int) {
	for _, one := range instances(r) {
		most = max(most, len(probes.Since(probes.Counted(one, instances(r)), since)))
	}
	return most
}

// awaitProbes waits until enough holds for the record, a check has failed, or a window of probes has had the time to count.
func (w *World) awaitProbes(enough func(*record.Record) bool) {
	due := w.Elapsed()
	for _, m := range w.managers.Running() {
		for _, c := range w.clusters {
			due = max(due, recoveryDeadline(m.Recorder, c))
		}
	}
	next, done := w.Elapsed(), false
	w.awaitUnlessFailed(due+(probes.Window+1)*probes.Timeout-w.Elapsed(), func() bool {
		if now := w.Elapsed(); now >= next {
			next, done = now+probes.Interval, enough(w.run.Recorder.Until(now))
		}
		return done
	})
}

// holdForProbes keeps the active faults until a window of probes has counted since an instant, unless none can count.
func (w *World) holdForProbes(c *Cluster, since time.Duration) {
	if !w.hasProbe() {
		return
	}
	w.awaitProbes(func(r *record.Record) bool {
		count := probeCount(r, since)
		return count >= probes.Window || count == 0 && r.End > r.Deadline(c.Name(), since)+2*probes.Timeout || w.Lost(c, record.LostReach)
	})
}

// settleProbes extends a run whose faults have ended. If a window of probes has already counted, or the probe has been shown a deletion,
// the program only has to answer again. Otherwise the run waits for that window, and has tested nothing without it.
func (w *World) settleProbes() {
	if !w.hasProbe() {
		return
	}
	healed := w.Elapsed()
	tested := func(r *record.Record) bool {
		deleted := slices.ContainsFunc(r.Commits, func(c record.Commit) bool { return c.Value == "" })
		return deleted && w.managers.Sources().View == managers.Probe || probeCount(r, probes.FirstFault(r)) >= probes.Window
	}
	answers := func(r *record.Record) bool {
		recent := probes.Since(r.Probes, healed)
		return len(recent) >= probes.Window/2 && len(probes.Failed(recent[len(recent)-probes.Window/2:])) == 0
	}
	w.awaitProbes(func(r *record.Record) bool {
		skipped := slices.ContainsFunc(r.Checks, func(e record.Expectation) bool { return e.Oracle == run.Impact.String() })
		return (skipped || tested(r)) && slices.ContainsFunc(instances(r), answers) || probeCount(r, healed) >= probes.Window
	})
	if !tested(w.run.Recorder.Until(w.Elapsed())) && !w.failed() {
		w.noteUntested("fewer than %d probes ran while the program had to answer", probes.Window)
	}
}

// lastProbeFailed reports whether a manager's view comes from its probe, and the latest one failed.
func lastProbeFailed(m *managers.Manager) bool {
	return run.FromRecord(m.Recorder, func(r *record.Record) bool {
		return len(r.Probes) > 0 && r.Probes[len(r.Probes)-1].View && r.Probes[len(r.Probes)-1].Error != ""
	})
}

// isStandby reports whether a manager shows no view because its probe fails, while another instance answers.
func (w *World) isStandby(m *managers.Manager) bool {
	return m != nil && lastProbeFailed(m) && slices.ContainsFunc(w.managers.Running(), func(o *managers.Manager) bool {
		return !lastProbeFailed(o)
	})
}

// shortFaultVerdicts returns a verdict that names the first fault that ended before a window of probes could count, if there is one.
func shortFaultVerdicts(rec *record.Record) []record.Verdict {
	if len(rec.Probes) == 0 {
		return nil
	}
	needed := rec.Bounds().Regain(1) + (probes.Window-1)*probes.Interval // from the first probe of a window to its last
	for _, f := range faultsAfterStart(rec) {
		length := rec.Ended(f.To) - f.From
		unreadable := slices.ContainsFunc(rec.Losses, func(l record.Loss) bool { return l.From <= rec.Ended(f.To) && f.From <= l.To })
		if length >= needed || len(f.Hurt()) == 0 || kinds.Of(f.Name).Is(kinds.Once) || unreadable {
			continue
		}
		return []record.Verdict{{Oracle: run.Impact.String(), Outcome: record.NotAsked, Evidence: fmt.Sprintf(
			"%s lasted %v, too short to test availability during it: that takes %v", f.Text, length.Round(time.Second),
			(needed + probes.Interval + time.Second).Truncate(time.Second))}}
	}
	return nil
}
