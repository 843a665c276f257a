package harness

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/stormwatch/stormwatch/harness/internal/model/run"
	"github.com/stormwatch/stormwatch/harness/internal/trials"
	"github.com/stormwatch/stormwatch/harness/record"
)

const (
	// progressInterval is how often the user is told how far the trials of a job have got.
	progressInterval = 30 * time.Second
	// longTrial outlasts every fault of a job.
	longTrial = 25 * time.Second
)

// pace measures how long trials take. It is safe for concurrent use.
type pace struct {
	mu       sync.Mutex
	running  []time.Time // when each began, the oldest first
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

// estimate returns how long some rounds of trials will take, if only those fail that are late already. A failure takes the limit twice,
// since it is confirmed. Nothing is known until a trial has passed or is late.
func (p *pace) estimate(rounds int, limit time.Duration) time.Duration {
	p.mu.Lock()
	defer p.mu.Unlock()

	usual := p.passTime / time.Duration(max(p.passes, 1))
	var wait time.Duration
	for _, began := range p.running {
		if took := time.Since(began); took > max(longTrial, 2*usual) {
			wait = max(wait, 2*limit-took)
		}
	}

	return time.Duration(rounds)*usual + wait
}

// showProgress announces the progress of a job's trials until stop is called.
func (s *series) showProgress() (stop func()) {
	if !s.candidate.isJob() || s.isSingle() {
		return func() {}
	}

	atOnce := s.atOnce
	ctx, cancel := context.WithCancel(s.ctx)
	var showing sync.WaitGroup
	showing.Go(func() { run.Poll(ctx, progressInterval, func() { s.announceProgress(atOnce) }) })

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

	text := fmt.Sprintf("has finished %d of %s", total-left, countTrials(total))
	rounds := (left + atOnce - 1) / atOnce
	limit := cmp.Or(s.candidate.Within.Any, trials.RecoveryLimit)
	if estimate := s.pace.estimate(rounds, limit).Round(time.Second); estimate > 0 {
		text += fmt.Sprintf("; about %v left, unless more of them fail", estimate)
	}
	s.announce("%s", text)
}
