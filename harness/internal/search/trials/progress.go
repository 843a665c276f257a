package trials

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/stormwatch/stormwatch/harness/record"
)

const (
	// progressInterval is how often the progress of a job's trials is logged.
	progressInterval = 30 * time.Second
	// longTrial is longer than any fault in a job's trial. A trial that overruns by this much is probably failing.
	longTrial = 25 * time.Second
)

// pace measures how long trials take. It is safe for concurrent use.
type pace struct {
	mu       sync.Mutex
	running  []time.Time // the start times of the running trials, oldest first
	passes   int
	passTime time.Duration
}

// measure returns the result of a trial, and notes how long that took.
func (p *pace) measure(trial func() *Result) *Result {
	p.mu.Lock()
	began := time.Now()
	p.running = append(p.running, began)
	p.mu.Unlock()

	r := trial()

	p.mu.Lock()
	defer p.mu.Unlock()
	i := slices.Index(p.running, began)
	p.running = slices.Delete(p.running, i, i+1)
	if r.Outcome == record.Passed {
		p.passes++
		p.passTime += time.Since(began)
	}

	return r
}

// estimate returns how long the given number of rounds of trials will take if all pass. extra is the additional time if the trials that are
// already overdue fail. A failure takes twice the limit, since it is confirmed by a second run. healthy is the length of a run without a
// fault.
func (p *pace) estimate(rounds int, healthy, limit time.Duration) (passing, extra time.Duration) {
	p.mu.Lock()
	defer p.mu.Unlock()

	usual := healthy
	if p.passes > 0 {
		usual = p.passTime / time.Duration(p.passes)
	}
	for _, began := range p.running {
		if took := time.Since(began) - 2*healthy; took > longTrial {
			extra = max(extra, 2*limit-took)
		}
	}

	return time.Duration(rounds) * usual, extra
}

// showProgress announces the progress of a job's trials until stop is called.
func (s *series) showProgress() (stop func()) {
	if !s.Kind.Exec.Job || s.isSingle() {
		return func() {}
	}

	atOnce := s.atOnce
	ctx, cancel := context.WithCancel(s.ctx)
	var showing sync.WaitGroup
	showing.Go(func() {
		ticks := time.Tick(progressInterval)
		for {
			select {
			case <-ticks:
				s.announceProgress(atOnce)
			case <-ctx.Done():
				return
			}
		}
	})

	return func() {
		cancel()
		showing.Wait()
	}
}

func (s *series) announceProgress(atOnce int) {
	s.mu.Lock()
	total := len(s.tally.trials)
	left := len(s.tally.with(record.NotJudged))
	s.mu.Unlock()

	rounds := (left + atOnce - 1) / atOnce
	limit := cmp.Or(s.Limit, RecoveryLimit)
	for _, ofFault := range s.LimitsByFault {
		limit = max(limit, ofFault)
	}
	passing, extra := s.pace.estimate(rounds, s.baseline.profile.Length, limit)

	text := fmt.Sprintf("has finished %d of %s; ", total-left, countTrials(total))
	text += fmt.Sprintf("about %v left if the others pass", max(passing, time.Second).Round(time.Second))
	if extra > 0 {
		text += fmt.Sprintf(", and up to %v if the slow ones fail", (passing + extra).Round(time.Second))
	}
	s.announce("%s", text)
}
