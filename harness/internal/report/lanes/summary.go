package lanes

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/stormwatch/stormwatch/harness/internal/judge/rank"
	"github.com/stormwatch/stormwatch/harness/record"
	"github.com/stormwatch/stormwatch/harness/report"
	"github.com/stormwatch/stormwatch/internal/format"
)

// Title names a run: its scenario, its engine and its manager.
func Title(run report.Run) string {
	name := run.Scenario
	if name == "" {
		name = "a run"
	}
	title := name
	if run.Engine != "" {
		title += " on " + run.Engine
	}
	if run.Job {
		return title + " with the job " + run.Manager
	}
	if run.Manager != "" {
		title += " with " + format.Manager(run.Manager)
	}
	return title
}

// Sentence summarizes a run for a reader who does not know Stormwatch. It describes what the program's users would have suffered, for how
// long, and whether the program claimed to be up to date meanwhile. For a run of the attend command, it first describes what was wrong with
// the cluster.
func Sentence(run report.Run) string {
	sentence, passed := impact(run)
	switch {
	case run.Engine != rank.External && passed:
		return "All is well: " + sentence
	case run.Engine != rank.External:
		return sentence
	}
	tried, _ := rank.FaultSummary(rank.Run{Outcome: run.Outcome, Verdicts: run.Verdicts})
	return strings.TrimSpace(tried + " " + capitalize(sentence))
}

// impact describes the effect of a run on the program's users. If passed is true, the text is a clause that can follow "All is well: ".
// Otherwise it is a full sentence.
func impact(run report.Run) (sentence string, passed bool) {
	s := sceneOf(run)
	if run.Outcome == record.NotJudged || run.Outcome == record.Skipped {
		cause, _, _ := strings.Cut(run.Cause, "\n") // a dump of all goroutines may follow
		return capitalize(rank.OutcomeText(run.Outcome)) + ": " + strings.TrimSuffix(cause, ".") + ".", false
	}
	if run.Job && run.Outcome == record.Passed {
		return "the job has passed.", true
	}
	if i := rank.FirstFailure(run.Verdicts); i >= 0 {
		v := run.Verdicts[i]
		if run.Job {
			return capitalize(rank.Describe(v).Title) + ".", false
		}
		if harm := s.impacts()[cmp.Or(v.Finding, v.Check)]; harm != "" && !(run.Record.Replicas && v.Finding != "") {
			return harm, false
		}
		first, _, _ := strings.Cut(v.Evidence, "\n")
		return fmt.Sprintf("The check “%s” failed: %s.", v.Check, strings.TrimSuffix(first, ".")), false
	}
	worst, known := 0.0, false
	if run.Record == nil {
		worst, known = run.MaxStaleness, true
	}
	for _, cl := range s.clusters {
		for _, m := range cl.managers {
			worst, known = max(worst, peak(m.settled())), known || len(m.curve) > 0
		}
	}
	switch {
	case !known && run.Outcome == "" && s.lockSummary() == "" && len(run.Record.Staleness) == 0:
		return "No program has joined yet.", false
	case !known && run.Outcome == "":
		return "So far nothing that the program follows has been updated.", false
	case run.Outcome == "": // the run is live, and has no verdict yet
		return "So far the program's data has been at most " + longTime(worst) + " old.", false
	case run.Record != nil && len(run.Record.Commits) == 0 && run.Record.Replicas:
		return "no replica changed an object without the lease.", true
	// The run has no commits, so there is no staleness to report. Describe the lock instead.
	case run.Record != nil && len(run.Record.Commits) == 0 && s.lockSummary() != "":
		return s.lockSummary() + ".", true
	case worst < 1000 && s.probeSummary() != "":
		return s.probeSummary(), true
	case !known:
		return "no check failed.", true
	case worst < 1000:
		return "the program's data was never more than a second old.", true
	}
	return "the program showed old data for at most " + longTime(worst) + ", which is within the limit.", true
}

// impacts returns a sentence on what users would have suffered for each kind of failure, keyed by the check or finding. Each sentence
// describes the longest occurrence.
func (s scene) impacts() map[string]string {
	harm, oldest, longest, vacant := map[string]string{}, 0.0, 0.0, 0.0
	for _, cl := range s.clusters {
		for _, m := range cl.managers {
			for _, over := range m.tooStale {
				old := peak(clipCurve(m.curve, over))
				if old <= oldest {
					continue
				}
				oldest = old
				text := "For " + longTime(old) + " the program showed old data"
				if m.viewless {
					text = "For " + longTime(old) + " updates from etcd did not reach the program"
				}
				claims := func(r segment) bool { return r.text == string(record.SaysUpToDate) && r.overlap(over).length() > 0 }
				if slices.ContainsFunc(m.health, claims) {
					text += " while claiming to be up to date"
				}
				harm["freshness"], harm["isolation"] = text+".", text+"."
			}
		}
		for _, w := range cl.violations {
			if w.Lock != "" && len(w.Managers) > 0 && w.length() > longest {
				longest = w.length()
				harm["claimed wrongly"] = fmt.Sprintf("For %s %s was %s.", longTime(longest), w.Lock, w.What)
			}
			if w.Lock != "" && len(w.Managers) == 0 && w.length() > vacant {
				vacant = w.length()
				harm["without an owner"] = fmt.Sprintf("No client owned %s for %s longer than allowed.", w.Lock, longTime(vacant))
			}
		}
	}
	harm["availability"], harm["claimed wrongly"] = s.outageSummary(), cmp.Or(s.unlockedSummary(), harm["claimed wrongly"])
	return harm
}

// lockSummary returns a phrase about the lock with the longest gap between holders, or "" if no lock was ever claimed.
func (s scene) lockSummary() (text string) {
	longest := -1.0
	for _, cl := range s.clusters {
		for _, t := range cl.locks {
			var claims []keySpan
			for _, row := range t.rows {
				claims = append(claims, row.claims...)
			}
			slices.SortFunc(claims, func(a, b keySpan) int { return cmp.Compare(a.from, b.from) })
			without, owned := 0.0, 0.0
			for i, c := range claims {
				if i > 0 {
					without = max(without, c.from-owned)
				}
				owned = max(owned, c.to)
			}
			if len(claims) > 0 && without > longest {
				longest, text = without, t.name+" had one owner at a time"
			}
		}
	}
	if longest >= 1000 {
		text += ", with gaps of at most " + longTime(longest)
	}
	return text
}

// longTime writes a length of time in words. It keeps one decimal, so that it agrees with the lanes and the verdicts.
func longTime(ms float64) string {
	n, unit := ms/1000, "second"
	switch {
	case n >= 2*3600:
		n, unit = n/3600, "hour"
	case n >= 120:
		n, unit = n/60, "minute"
	}
	n = math.Round(n*10) / 10
	if n != 1 {
		unit += "s"
	}
	return number(n) + " " + unit
}

// settled returns the staleness curve from the time at which the view first caught up, which leaves out the manager's startup. If the
// view never caught up, it returns the whole curve.
func (m managerLanes) settled() []dot {
	for i, d := range m.curve {
		if d.stale == 0 && i > 0 {
			return m.curve[i:]
		}
	}
	return m.curve
}

func spanText(s span) string { return "from " + timeText(s.from) + " to " + timeText(s.to) }

// timeText prints an instant.
func timeText(ms float64) string { return fmt.Sprintf("%.2fs", ms/1000) }

func capitalize(text string) string {
	if text == "" {
		return text
	}
	return strings.ToUpper(text[:1]) + text[1:]
}
