package guard

import "time"

// When every member is late, moving helps nobody, and rereading the keys adds to the cluster's load. So each further move doubles the time
// that the watches get to catch up with a probe. That slack ends once no watch has needed it for Options.Quarantine.

// currentSlack returns the time that a watch gets in addition to Options.ProbeGrace.
func (p *pool) currentSlack() time.Duration {
	p.mu.Lock()
	defer p.mu.Unlock()
	if time.Since(p.lateAt) > p.cfg.Options.Quarantine {
		p.slack = 0
	}
	return p.slack
}

// markLate records that a watch needed more than Options.ProbeGrace to catch up.
func (p *pool) markLate() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.lateAt = time.Now()
}

// raiseSlack records that a watch was stale despite the slack that it had. It raises the slack if no better member is left.
func (p *pool) raiseSlack(had time.Duration) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.lateAt = time.Now()
	for _, m := range p.members {
		if m.learner || m.spare {
			continue
		}
		if m.failures < lostAfter && !m.quarantinedUntil.After(p.lateAt) {
			return
		}
	}

	o := p.cfg.Options
	p.slack = max(p.slack, min(2*had+o.ProbeGrace, o.maxSilence()-o.ProbeGrace))
}
