package soak

import (
	"context"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/stormwatch/stormwatch/harness/record"
)

// This file decides which failures a soak explains, and when. To explain a failure is to shrink its schedule and to find its cause.

// Explanations is the most failures with the same check and problem that a soak shrinks, since each costs dozens of runs. The soak shrinks
// fewer if one of them gets a short schedule; see [Explained.Short].
const Explanations = 5

// countExplanation counts an attempt to explain f. The caller holds r.mu if workers are running.
func (r *runner) countExplanation(f Failure, e Explained) {
	r.explained[f.problem()]++
	if e.endedShrinking() && !r.HasKnownCause {
		r.explained[f.problem()] = Explanations
	}
}

// dueFailures returns the failures of a line that should be explained. The caller holds r.mu.
func (r *runner) dueFailures(l Line) (due []Failure) {
	if r.Explain == nil || l.Outcome != record.Failed {
		return nil
	}
	planned := slices.Clone(l.Explained)
	for _, f := range l.Failed {
		if _, found := f.explanation(planned); !found && f.canBeShrunk() && r.explained[f.problem()] < Explanations {
			due = append(due, f)
			planned = append(planned, f.labelled(Explained{}))
		}
	}
	return due
}

// enqueue adds a seed to the queue before it runs.
func (r *runner) enqueue(seed uint64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.queue = append(r.queue, seed)
}

// explainQueue explains lines until none is ready. A line that is not ready is left to the worker that it waits for, so no worker is
// blocked.
func (r *runner) explainQueue(ctx context.Context, workers *errgroup.Group) error {
	for ctx.Err() == nil {
		l, ok := r.takeReadyLine()
		if !ok {
			break
		}
		workers.TryGo(func() error { return r.explainQueue(ctx, workers) }) // a worker may be idle, and another line ready
		if err := r.explain(ctx, l); err != nil {
			return err
		}
	}
	return nil
}

// takeReadyLine returns the first line in the queue that is ready to be explained. A line is ready once all earlier seeds have run, and
// those with one of its problems have been explained. Until then it is unknown whether the problem still needs a short schedule. The soak
// therefore shrinks the same failures with any number of workers.
//
// With Enough, no line is ready, because only the lines that stop the runs are explained.
func (r *runner) takeReadyLine() (Line, bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.queue = slices.DeleteFunc(r.queue, func(seed uint64) bool {
		return r.Enough != nil || r.completed[seed] && len(r.dueFailures(r.failed[seed])) == 0
	})
	ofEarlierSeeds := map[problem]bool{}
	for _, seed := range r.queue {
		if !r.completed[seed] {
			break
		}
		l := r.failed[seed]
		mustWait := slices.ContainsFunc(r.dueFailures(l), func(f Failure) bool { return ofEarlierSeeds[f.problem()] })
		if !mustWait && !r.taken[seed] {
			r.taken[seed] = true
			return l, true
		}
		for _, f := range l.Failed {
			ofEarlierSeeds[f.problem()] = true
		}
	}
	return Line{}, false
}

// explain explains a line's failures, and appends a second copy of the line that includes the explanations. If ctx ends or the time for
// the search runs out first, the remaining failures are left for a later resume.
func (r *runner) explain(ctx context.Context, l Line) error {
	r.mu.Lock()
	due := r.dueFailures(l)
	r.mu.Unlock()
	if len(due) == 0 {
		return nil
	}

	ctx, cancel := r.withDeadline(ctx)
	explained := r.Explain(ctx, l.Seed, r.Draw(l.Seed), due)
	cancel()

	r.mu.Lock()
	for i, f := range due {
		var e Explained // an attempt that ran out of time counts too
		if i < len(explained) {
			e = f.labelled(explained[i])
			e.Continued = e.Short && r.HasKnownCause
			l.Explained = append(l.Explained, e)
		}
		r.countExplanation(f, e)
	}
	r.queue = slices.DeleteFunc(r.queue, func(seed uint64) bool { return seed == l.Seed })
	r.mu.Unlock()
	if len(explained) == 0 {
		return nil
	}
	return r.write(l)
}

// withDeadline returns the context for a search for causes, which also ends when the time of the soak is over. While there are seeds to
// run, it ends as soon as the worker has spent half of the soak's time on searches. Otherwise a short soak of a faulty manager would shrink
// its first failures, and run nothing else. The caller must call the returned function exactly once.
func (r *runner) withDeadline(ctx context.Context) (context.Context, context.CancelFunc) {
	if r.For == 0 {
		return context.WithCancel(ctx)
	}
	if !r.hasRunsLeft() {
		return context.WithTimeout(ctx, r.timeLeft())
	}
	searchTime := <-r.searchTimes
	end := time.Now().Add(searchTime)
	ctx, cancel := context.WithTimeout(ctx, min(searchTime, r.timeLeft()))
	return ctx, func() {
		cancel()
		r.searchTimes <- time.Until(end)
	}
}

// hasRunsLeft reports whether some seed has no result yet, and Enough has not ended the soak.
func (r *runner) hasRunsLeft() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return len(r.stops) == 0 && len(r.completed) < r.Seeds()
}
