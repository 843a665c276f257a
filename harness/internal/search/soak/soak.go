// Package soak runs many random schedules against a manager in parallel, and saves each run as a line of a file. Start reading at [Run],
// which executes a soak, and [Merge], which summarizes one.
//
//	seed ──► schedule ──► run ──► line ──► runs.jsonl ──► summary
//	                                │          ▲
//	                                └─ failed ─┘ shrunk, with its cause: one more line
//
// A seed has the same schedule however many workers there are, and however the seeds are split across machines (see [Shard]). A soak that
// was interrupted reads its lines, and runs the missing seeds.
package soak

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/record"
	"github.com/stormwatch/stormwatch/harness/schedule"
	"github.com/stormwatch/stormwatch/internal/format"
)

// Config configures a soak.
type Config struct {
	Params
	// Dir is the directory for the results. Unless Resume is set, it must be empty or missing. With Resume, a soak in it continues.
	Dir    string
	Resume bool
	// Outputs are files that the caller writes, such as a report. A directory with nothing else counts as empty.
	Outputs []string
	// Workers is the number of parallel runs, by default 1.
	Workers int
	// Draw draws the schedule of a seed. The same seed gives the same schedule.
	Draw func(seed uint64) schedule.Schedule
	// Run executes a run. If ctx ends, it must return promptly, with either its result or "not judged". It is called concurrently.
	Run func(ctx context.Context, seed uint64, s schedule.Schedule) *harness.Result
	// Explain, if not nil, shrinks some failures of one run, and returns their explanations in the same order. When ctx ends, it must
	// return promptly, with only the explanations that it has completed. When the time for the search is up, ctx's error is
	// [context.DeadlineExceeded], possibly from the start.
	Explain func(ctx context.Context, seed uint64, s schedule.Schedule, failures []Failure) []Explained
	// HasKnownCause means that a known line names a cause. Such a line also accepts failures that are not shrunk, so the soak looks for
	// other causes even after a short schedule.
	HasKnownCause bool
	// Save, if not nil, writes the schedule of a failure that is not shrunk because the baseline has it too. It is called once for each
	// such problem, and returns the name of the file in Dir, or "" if it could not write the file.
	Save func(s schedule.Schedule, r *harness.Result, failure record.Verdict) string
	// Enough, if not nil, reports whether a line ends the soak. Runs in progress are then dropped, and only that line's failures are
	// explained. Enough is then called again with the explained line. If it now returns false, the soak continues.
	Enough func(Line) bool
	// Begun is called for each line read on resume, and Done for each new run. Torn is called if an incomplete last line was removed from
	// the results file. They are never called concurrently, and may be nil.
	Begun, Done func(Line)
	Torn        func(file string)
}

// ErrHopeless means that the soak was aborted because too many consecutive runs could not be judged.
var ErrHopeless = errors.New("too many runs in a row could not be judged")

// maxUnjudged is the number of consecutive unjudged runs that ends the soak. Otherwise a full disk, or a manager that never starts, would
// fill the results with useless runs.
const maxUnjudged = 100

// runner holds the state of a running soak.
type runner struct {
	Config
	results      *resultsFile
	priorElapsed time.Duration
	start        time.Time
	// searchTimes holds, for each worker, how much longer it may search for causes in a soak with a time limit.
	searchTimes chan time.Duration

	mu        sync.Mutex      // guards results, the calls of Done, and the fields below
	completed map[uint64]bool // the seeds that have a line
	failed    map[uint64]Line // the latest line of each seed that has failed
	explained map[problem]int // how many of a problem's [Explanations] are used up
	queue     []uint64        // the seeds that are running or may still be explained, in the order in which they began
	taken     map[uint64]bool // the seeds that a worker has begun to explain
	saved     map[string]bool // the problems for which Save has written a file, by savedKey
	stops     []Line          // the lines for which Enough has returned true, and that may end the soak
	unjudged  int             // how many runs in a row could not be judged
}

// errEnough stops the workers once Config.Enough has returned true.
var errEnough = errors.New("a run was enough")

// Run executes a soak. It stops when all seeds are done, Enough returns true, time is up, ctx ends or a line cannot be written, and then
// waits for the runs in progress. It does not look for causes after time is up. Every run with a result is in the results file; the others
// leave no trace. An early end through ctx or Enough is not an error, but it leaves the soak unfinished, as an error does: see
// [Summary.Unfinished].
//
// The error is a [FileError] if the results cannot be read or written, and wraps [ErrHopeless] if the soak gave up. Any other error is a
// usage error.
func Run(ctx context.Context, c Config) (err error) {
	isNew, err := prepareDir(c.Dir, c.Params, c.Resume, c.Outputs)
	// A caller may use an ended ctx to set up a soak, and then resume it at once. Take no lock in that case, because a child process that
	// is just starting shares this process's open files, and could still hold the lock on resume.
	if err != nil || isNew && ctx.Err() != nil {
		return err
	}
	results, err := openResults(c.Dir, c.Params)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, results.close()) }()
	r := &runner{
		Config: c, results: results, start: time.Now(), completed: map[uint64]bool{}, failed: map[uint64]Line{},
		explained: map[problem]int{}, taken: map[uint64]bool{}, saved: map[string]bool{},
	}
	if err := r.resume(); err != nil {
		return err
	}
	if err := r.workUntilEnough(ctx); err != nil || r.wasCutShort(ctx) {
		return err
	}
	return saveProgress(c.Dir, len(r.completed), false)
}

// workUntilEnough runs seeds until the soak is over, or until Enough returns true for a line whose failures have been explained. The second
// call of Enough is needed because a failure may be known by its cause, which only the explanation finds.
func (r *runner) workUntilEnough(ctx context.Context) error {
	for {
		for _, l := range r.stops {
			if err := r.explain(ctx, r.latest(l)); err != nil {
				return err
			}
			if r.Enough(r.latest(l)) {
				return nil
			}
		}
		r.stops = nil
		if err := r.work(ctx); !errors.Is(err, errEnough) {
			return err
		}
	}
}

// latest returns a line with all the explanations that its run has got so far.
func (r *runner) latest(l Line) Line {
	if explained, ok := r.failed[l.Seed]; ok {
		return explained
	}
	return l
}

// remember notes that a line is in the results file.
func (r *runner) remember(l Line) {
	r.completed[l.Seed] = true
	if len(l.Failed) > 0 {
		r.failed[l.Seed] = l
	}
}

// wasCutShort reports whether ctx or Enough ended the soak before it was complete. A soak without a time limit is complete once all its
// seeds have run.
func (r *runner) wasCutShort(ctx context.Context) bool {
	hasSeedsLeft := len(r.completed) < r.Seeds()
	if r.For == 0 {
		return hasSeedsLeft
	}
	return ctx.Err() != nil || hasSeedsLeft && r.timeLeft() > 0
}

// resume reads the lines that are already in the results file, so that their seeds are not run again.
func (r *runner) resume() error {
	torn, err := r.results.read(func(l Line) error {
		if r.Draw(l.Seed).String() != l.Schedule {
			return fmt.Errorf("seed %d has a schedule that this program does not draw: another version of it began the soak", l.Seed)
		}
		r.priorElapsed = max(r.priorElapsed, time.Duration(l.Elapsed*float64(time.Millisecond)))
		if r.Begun != nil && !r.completed[l.Seed] {
			r.Begun(l)
		}
		r.remember(l)
		if r.Enough != nil && r.Enough(l) {
			r.stops = append(r.stops, l)
		}
		return nil
	})
	if err != nil {
		return err
	}
	if torn && r.Torn != nil {
		r.Torn(r.results.name)
	}
	for _, l := range r.failed {
		// Count each problem once per run, although a run with several managers may report it more than once.
		counted := map[problem]bool{}
		for _, f := range l.Failed {
			if f.File != "" {
				r.saved[f.savedKey()] = true
			}
			if e, found := f.explanation(l.Explained); found && !counted[f.problem()] {
				counted[f.problem()] = true
				r.countExplanation(f, e)
			}
		}
	}
	return nil
}

// work explains the failures that are already in the results file, and executes the remaining runs.
func (r *runner) work(ctx context.Context) error {
	if err := saveProgress(r.Dir, len(r.completed), true); err != nil {
		return err
	}

	workers, groupCtx := errgroup.WithContext(ctx)
	workers.SetLimit(max(r.Workers, 1))
	r.searchTimes = make(chan time.Duration, max(r.Workers, 1))
	for range cap(r.searchTimes) {
		r.searchTimes <- r.timeLeft() / 2
	}
	completed := maps.Clone(r.completed) // the workers change that map
	r.queue = slices.Sorted(maps.Keys(r.failed))
	workers.Go(func() error { return r.explainQueue(groupCtx, workers) })
	over := func() bool { return groupCtx.Err() != nil || r.For > 0 && r.timeLeft() <= 0 }
	for i := range r.Seeds() {
		seed := r.firstSeed() + uint64(i)*r.Shard.count()
		if over() {
			break
		}
		if completed[seed] {
			continue
		}
		r.enqueue(seed)
		workers.Go(func() error {
			if over() { // the soak may have ended while this run waited for a worker
				return nil
			}
			if err := r.runSeed(groupCtx, seed); err != nil {
				return err
			}
			return r.explainQueue(groupCtx, workers)
		})
	}
	return workers.Wait()
}

// timeLeft returns how much longer a soak with a time limit may run.
func (r *runner) timeLeft() time.Duration { return time.Duration(r.For) - r.elapsed() }

// elapsed returns the soak's total running time, across resumes.
func (r *runner) elapsed() time.Duration { return r.priorElapsed + time.Since(r.start) }

// runSeed runs a seed, and writes its line.
func (r *runner) runSeed(ctx context.Context, seed uint64) error {
	s := r.Draw(seed)
	result := r.Run(ctx, seed, s)
	if result.Outcome == record.NotJudged && ctx.Err() != nil {
		return nil // the run was interrupted, so leave its seed for a resume
	}
	l := lineOf(seed, s, result)
	r.saveOld(l.Failed, s, result)
	if err := r.write(l); err != nil {
		return err
	}
	return r.report(l)
}

// write appends a line to the results file, stamped with the soak's running time.
func (r *runner) write(l Line) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	l.Elapsed = format.Ms(r.elapsed())
	if err := r.results.append(l); err != nil {
		return err
	}
	r.remember(l)
	return nil
}

// report reports a run whose line has been written. It returns an error if the soak should stop.
func (r *runner) report(l Line) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.Done != nil {
		r.Done(l)
	}
	if r.Enough != nil && r.Enough(l) {
		r.stops = append(r.stops, l)
		return errEnough
	}
	if l.Outcome != record.NotJudged {
		r.unjudged = 0
		return nil
	}
	if r.unjudged++; r.unjudged >= maxUnjudged {
		return fmt.Errorf("%w (%d); the last cause: %s", ErrHopeless, maxUnjudged, l.Cause)
	}
	return nil
}
