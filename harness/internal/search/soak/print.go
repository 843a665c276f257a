package soak

import (
	"fmt"
	"io"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/stormwatch/stormwatch/harness/internal/judge/rank"
	"github.com/stormwatch/stormwatch/harness/internal/report/problems"
	"github.com/stormwatch/stormwatch/internal/format"
)

// Print prints the summary as plain text: the problems with the new ones first, then the statistics and the limits, and finally
// [Summary.Head]. It ignores write errors.
func (s *Summary) Print(out io.Writer) {
	problems.PrintSoak(out, problems.OfSoak(s.Results()))
	for _, u := range s.Unjudged {
		fmt.Fprintf(out, "%s\n  again: %s\n\n", s.describeUnjudged(u), u.Again)
	}
	for _, note := range s.notes() {
		fmt.Fprintf(out, "%s\n\n", note)
	}
	for _, a := range append(s.keepAdvice(), s.knownAdvice()...) {
		fmt.Fprintf(out, "%s\n  %s\n\n", a.text, strings.Join(a.lines, "\n  "))
	}

	for _, t := range s.tables() {
		t.Text(out, 2)
		fmt.Fprintf(out, "%s\n\n", t.legend)
	}
	for _, line := range s.Limits {
		fmt.Fprintln(out, line)
	}
	fmt.Fprintf(out, "%s\n%s\n", s.speed(), s.Head())
}

func (s *Summary) describeUnjudged(u Unjudged) string {
	outcome := "not judged"
	if s.Outcomes.Skipped > 0 {
		outcome = "skipped or not judged"
	}
	return fmt.Sprintf("%s: %s, first with seed %d: %s", outcome, format.Plural(u.Count, "run", "runs"), u.Seed, u.Cause)
}

// notes returns the remarks that follow the problems.
func (s *Summary) notes() (notes []string) {
	if s.NotTested != "" {
		notes = append(notes, "not tested: "+s.NotTested)
	}
	notes = append(notes, problems.Untested(s.Results())...)
	if hint := problems.StartsOnceHint(s.Results()); hint != "" && s.results != nil {
		notes = append(notes, hint)
	}
	return notes
}

// Head returns a one-line heading: the manager, the engine, how the runs ended, and how many problems are new and known.
func (s *Summary) Head() string { return s.title() + ": " + s.counts() }

func (s *Summary) title() string { return fmt.Sprintf("soak of %s on %s", s.Manager, s.Engine) }

// counts counts the runs by outcome, and the problems.
func (s *Summary) counts() string {
	hours := s.Virtual / float64(time.Hour.Milliseconds())
	unit := "virtual hours"
	if s.Engine == "embedded" || strings.HasPrefix(s.Engine, "process") {
		unit = "hours"
	}
	text := fmt.Sprintf("%s in %.1f %s", format.Plural(s.Schedules, "schedule", "schedules"), hours, unit)
	if s.Situations > 0 {
		text += ", " + format.Plural(s.Situations, "situation", "situations")
	}
	text += fmt.Sprintf(": %d passed, %d failed, %d not judged", s.Outcomes.Passed, s.Outcomes.Failed, s.Outcomes.NotJudged)
	if s.Outcomes.Skipped > 0 {
		text += fmt.Sprintf(", %d skipped", s.Outcomes.Skipped)
	}
	text += rank.Count(problems.All(s.Results()))
	if len(s.MissingShards) > 0 {
		text += "; missing shards: " + rank.Names(s.MissingShards, Shard.String)
	}
	if len(s.Unfinished) > 0 {
		text += "; unfinished"
	}
	return text
}

func (s *Summary) speed() string {
	elapsed := time.Duration(s.Speed.Elapsed * float64(time.Millisecond)).Round(time.Second)
	return fmt.Sprintf("%s, %.1f schedules per second, %.1f per worker", elapsed, s.Speed.PerSecond, s.Speed.PerWorker)
}

// table is a table of statistics, and the text that explains its columns.
type table struct {
	format.Table
	legend string
}

const (
	recoveryLegend = "N counts the recoveries from a fault's start or, if healed, from its end. P50 to MAX are how long they took.\n" +
		"ALLOWANCE is the longest limit, USED the largest share of its limit that one took, and LATE counts those that missed it."
	boundLegend = "BOUND is a limit of the checks, and N counts the runs that it applied to. P50 and MAX are the share of it that a run\n" +
		"used. Never approached means that none used half."
)

// tables returns the tables that have rows.
func (s *Summary) tables() []table {
	all := []table{{s.recoveryTable(), recoveryLegend}, {s.boundTable(), boundLegend}}
	return slices.DeleteFunc(all, func(t table) bool { return len(t.Rows) == 0 })
}

func (s *Summary) recoveryTable() format.Table {
	t := format.Table{Head: []string{"RECOVERY FROM", "N", "P50", "P90", "P99", "MAX", "ALLOWANCE", "USED", "LATE"}}
	for _, r := range s.Recoveries {
		used := percent(r.Used)
		if r.Late > 0 {
			used = ">100 %"
		}

		t.Rows = append(t.Rows, []string{
			r.Fault, fmt.Sprint(r.N), recoveryText(r.P50), recoveryText(r.P90), recoveryText(r.P99), recoveryText(r.Max),
			recoveryText(&r.Bound),
			used, fmt.Sprint(r.Late),
		})
	}
	return t
}

func (s *Summary) boundTable() format.Table {
	t := format.Table{Head: []string{"BOUND", "N", "P50", "MAX", ""}}
	for _, b := range s.Bounds {
		never := ""
		if !b.Approached {
			never = "never approached"
		}
		t.Rows = append(t.Rows, []string{format.BoundName(b.Bound), fmt.Sprint(b.N), percent(b.P50), percent(b.Max), never})
	}
	return t
}

// recoveryText formats a recovery time that is given in milliseconds. A nil value means that the recovery exceeded its bound.
func recoveryText(ms *float64) string {
	if ms == nil {
		return "late"
	}
	return format.Seconds(*ms)
}

// percent formats a fraction, rounded down so that a value below a bound never shows as 100 %.
func percent(f float64) string { return fmt.Sprintf("%.0f %%", math.Floor(f*100+1e-9)) }
