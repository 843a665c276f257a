package terminal

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/internal/judge/rank"
	"github.com/stormwatch/stormwatch/harness/internal/search/soak"
	"github.com/stormwatch/stormwatch/harness/record"
	"github.com/stormwatch/stormwatch/internal/format"
)

// SoakProgress shows a soak's finished runs, speed, failures and remaining time.
type SoakProgress struct {
	*Progress
	Known    rank.KnownList
	duration time.Duration // the value of --for; if zero, the soak ends with its last seed
	total    int           // the number of seeds that the soak may run

	mu               sync.Mutex // guards the fields below
	priorRuns        int        // the number of runs before the resume
	priorElapsed     time.Duration
	failed, unjudged int
	tries            map[uint64]int // the number of finished tries of each seed that is being shrunk
}

// NewSoakProgress starts the display. The caller must close it.
func NewSoakProgress(out io.Writer, p soak.Params) *SoakProgress {
	s := &SoakProgress{duration: time.Duration(p.For), total: p.Seeds(), tries: map[uint64]int{}}
	total := s.total
	if s.duration > 0 {
		total = 0
	}
	s.Progress = newStatus(out, total, s.status)
	return s
}

// Resumed counts a run that was completed before the soak was resumed.
func (s *SoakProgress) Resumed(l soak.Line) {
	s.Skip()
	s.mu.Lock()
	defer s.mu.Unlock()
	s.priorRuns++
	s.priorElapsed = max(s.priorElapsed, time.Duration(l.Elapsed*float64(time.Millisecond)))
	s.count(l)
}

// Done counts a run, and prints a line if it did not pass.
func (s *SoakProgress) Done(l soak.Line) {
	s.mu.Lock()
	s.count(l)
	s.mu.Unlock()

	r := &harness.Result{Outcome: l.Outcome, Cause: l.Cause, Wall: time.Duration(l.Wall * float64(time.Millisecond))}
	isSurelyNew := false
	for _, f := range l.Failed {
		v := record.Verdict{
			Outcome: record.Failed, Check: f.Check, Finding: f.Finding, Rule: f.Rule, Diagnosis: f.Diagnosis, Baseline: f.Baseline,
		}
		v.Known = rank.IsExcused(v) || s.Known.Accepts(rank.Failure{Verdict: v})
		mayAcceptCause := func(e rank.KnownEntry) bool { return e.Accepts(rank.Failure{Verdict: v, Cause: e.Name}) }
		isSurelyNew = isSurelyNew || !v.Known && !slices.ContainsFunc(s.Known, mayAcceptCause)
		r.Verdicts = append(r.Verdicts, v)
	}
	r.Known = l.Outcome == record.Failed && rank.IsKnown(r.Verdicts)

	outcome := RunOutcome(r)
	// Print FAILED in capitals only for a failure that is certainly new. A --known entry may accept a failure by its cause, which is found
	// later.
	if !isSurelyNew {
		outcome = strings.ToLower(outcome)
	}
	passed := l.Outcome == record.Passed || l.Outcome == record.Skipped
	s.End(fmt.Sprintf("seed %d", l.Seed), outcome, r, passed)
}

// count counts the outcome of a run. The caller holds s.mu.
func (s *SoakProgress) count(l soak.Line) {
	switch l.Outcome {
	case record.Failed:
		s.failed++
	case record.NotJudged:
		s.unjudged++
	}
}

// BeginExplain shows that the cause of a failure is being searched for, until the caller calls end. end prints a message if the time for
// the search ran out first.
func (s *SoakProgress) BeginExplain(ctx context.Context, seed uint64, failure string) (end func()) {
	failed := fmt.Sprintf("seed %d failed %s: ", seed, failure)
	if ctx.Err() == nil {
		s.Report(failed + "looking for the cause")
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.tries[seed] = 0
	return func() {
		s.mu.Lock()
		delete(s.tries, seed)
		s.mu.Unlock()
		if errors.Is(ctx.Err(), context.DeadlineExceeded) {
			s.Report(failed + "not shrunk, because the time for shrinking ran out; repeat the command with --resume and a longer --for")
		}
	}
}

// CountTry counts a run that was made to shrink a seed. It must be called between [SoakProgress.BeginExplain] and its end.
func (s *SoakProgress) CountTry(seed uint64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.tries[seed]++
}

// status returns the status line. done includes the runs from before the resume. While seeds are being shrunk, their tries replace the
// rate of runs and the estimate that is based on it, because few runs or none may end in that time.
func (s *SoakProgress) status(done int) string {
	s.mu.Lock()
	defer s.mu.Unlock()
	took := time.Since(s.began)
	rate := float64(done-s.priorRuns) / took.Seconds()
	work := fmt.Sprintf("%.1f per second", rate)
	if len(s.tries) > 0 {
		rate = 0
		work = "shrinking " + rank.Names(slices.Sorted(maps.Keys(s.tries)), func(seed uint64) string {
			return fmt.Sprintf("seed %d (%s done)", seed, format.Plural(s.tries[seed], "try", "tries"))
		})
	}
	text := fmt.Sprintf("%s, %s, %d failed", (s.priorElapsed + took).Round(time.Second), work, s.failed)
	if s.unjudged > 0 {
		text += fmt.Sprintf(", %d not judged", s.unjudged)
	}
	switch left, known := s.remaining(done, rate, took); {
	case known && left == 0:
		text += ", finishing the last runs"
	case known:
		text += ", " + left.Round(time.Second).String() + " left"
	}
	return text
}

// remaining returns the soak's remaining time. The caller holds s.mu.
func (s *SoakProgress) remaining(done int, rate float64, took time.Duration) (left time.Duration, known bool) {
	if s.duration > 0 {
		left, known = max(s.duration-s.priorElapsed-took, 0), true
	}
	if rate > 0 && s.total > done {
		seeds := time.Duration(min(float64(s.total-done)/rate, 1e9) * float64(time.Second))
		if !known || seeds < left {
			left, known = seeds, true
		}
	}
	return left, known
}
