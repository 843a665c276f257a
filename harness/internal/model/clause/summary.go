package clause

import (
	"cmp"
	"fmt"
	"maps"
	"math"
	"slices"
	"time"

	"github.com/stormwatch/stormwatch/internal/format"
)

// Summary adds up the answers of one client's runs. The order of the runs does not matter. The zero value has no answers.
type Summary struct{ totals map[Clause]*total }

// total has the answers to one clause.
type total struct {
	held, broken int
	worst        Answer
	worstRun     string
	quiet        float64 // the largest Answer.Quiet
}

// Add adds the answers of a run. The lines refer to the run by its name, such as that of its scenario.
func (s *Summary) Add(run string, answers []Answer) {
	if s.totals == nil {
		s.totals = map[Clause]*total{}
	}

	for _, a := range answers {
		key := a.Clause
		if key.Derived {
			key.Limit = 0 // a derived bound varies with what a run has learned about the client, such as its poll interval
		}
		if s.totals[key] == nil {
			s.totals[key] = &total{worst: a, worstRun: run}
		}
		s.totals[key].add(run, a)
	}
}

func (t *total) add(run string, a Answer) {
	if a.State == Held {
		t.held++
	} else if a.State.isBroken() {
		t.broken++
	}
	t.quiet = max(t.quiet, a.Quiet)
	if cmp.Or(a.compare(t.worst), cmp.Compare(t.worstRun, run)) > 0 {
		t.worst = a
		t.worstRun = run
	}
}

// Lines returns one line for each clause.
func (s *Summary) Lines() (lines []string) {
	clauses := slices.SortedFunc(maps.Keys(s.totals), func(a, b Clause) int {
		byKind := cmp.Compare(slices.Index(kinds, a.Kind), slices.Index(kinds, b.Kind))
		return cmp.Or(byKind, cmp.Compare(a.Fault, b.Fault), cmp.Compare(a.Limit, b.Limit))
	})
	for _, c := range clauses {
		isAnswered := func(other Clause) bool { return other.Kind != FaultLimit && other.Fault == c.Fault }
		if c.Kind != FaultLimit || !slices.ContainsFunc(clauses, isAnswered) {
			t := s.totals[c]
			lines = append(lines, t.worst.title()+": "+t.result())
		}
	}
	return lines
}

func (c Clause) title() string {
	limit := duration(c.Limit)
	switch {
	case c.Kind == IdleTimeout:
		return fmt.Sprintf("idle timeout of %v", limit)
	case c.Derived:
		return fmt.Sprintf("%s within the derived bound of %v", c.Kind, limit)
	case c.Fault != "":
		return fmt.Sprintf("%s within %v after %s", c.Kind, limit, c.Fault)
	}
	return fmt.Sprintf("%s within %v", c.Kind, limit)
}

func (t *total) result() string {
	runs := format.Plural(t.held+t.broken, "run", "runs")
	switch {
	case t.worst.Kind == IdleTimeout && t.broken > 0:
		return fmt.Sprintf("BROKEN in %s: it %s (%s)", format.Plural(t.broken, "run", "runs"), t.worst.State, t.worstRun)
	case t.worst.Kind == IdleTimeout:
		return t.describeFiring() + "; " + t.describeQuiet()
	case t.broken > 0:
		return fmt.Sprintf("BROKEN in %d of %s, %s", t.broken, runs, t.describeWorst())
	case t.held > 0:
		return fmt.Sprintf("held in %s, %s", runs, t.describeWorst())
	}
	return "not tested, since no run could compare a recovery with it"
}

func (t *total) describeWorst() string {
	w := t.worst
	tenths := math.Round(w.Took / 100)
	if w.State.isBroken() {
		tenths = math.Ceil(w.Took / 100) // or 5.02 s would seem to meet a limit of 5 s
	}

	text := fmt.Sprintf("worst %.1fs", tenths/10)
	if w.Unfinished {
		text += " or more"
	}
	if w.Allowed > 0 {
		text += fmt.Sprintf(" of %v allowed", duration(w.Allowed))
	}
	text += " (" + t.worstRun + ")"
	if w.TTL > 0 {
		text += fmt.Sprintf("; the lease's TTL is %v", duration(w.TTL))
	}
	return text
}

func (t *total) describeFiring() string {
	if t.worst.Took == 0 {
		return "not seen to fire"
	}
	return fmt.Sprintf("fired after %.1fs of silence", t.worst.Took/1000)
}

func (t *total) describeQuiet() string {
	switch quiet := duration(t.quiet); {
	case quiet == 0:
		return "false alarms not tested"
	case quiet < 2*time.Minute:
		return fmt.Sprintf("no false alarm in %d quiet seconds", quiet/time.Second)
	default:
		return fmt.Sprintf("no false alarm in %d quiet minutes", quiet/time.Minute)
	}
}

func duration(ms float64) time.Duration { return time.Duration(math.Round(ms)) * time.Millisecond }
