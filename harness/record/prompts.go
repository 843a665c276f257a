package record

import (
	"slices"
	"time"
)

// maxPrompted is how much traffic of each kind one prompt can explain: ten operations, each tried on three members. A retry loop that runs
// while a probe hangs sends more.
const maxPrompted = 30

// prompt is a request of the harness to a program, with how much traffic of each kind it has explained.
type prompt struct {
	until     time.Duration // negative while the program has yet to answer
	explained Traffic
}

// Prompt notes that the harness sends a program a request, such as a probe. Until the returned function is called, and for the time that it
// is given, traffic counts as [Record.Prompted]. That holds for every manager, since a standby may forward the request.
func (r *Recorder) Prompt() (answered func(after time.Duration)) {
	p := &prompt{until: -1}
	r.update(func(at time.Duration, _ *Record) {
		r.prompts = append(slices.DeleteFunc(r.prompts, func(p *prompt) bool { return p.isOver(at) }), p)
	})
	return func(after time.Duration) { r.update(func(at time.Duration, _ *Record) { p.until = at + after }) }
}

func (p *prompt) isOver(at time.Duration) bool { return p.until >= 0 && p.until <= at }

// countPrompted counts something that was sent, if a prompt explains it. The caller holds r.mu.
func (r *Recorder) countPrompted(at time.Duration, cluster string, what Sending) {
	i := slices.IndexFunc(r.prompts, func(p *prompt) bool { return !p.isOver(at) && p.explained.Of(what) < maxPrompted })
	if i < 0 {
		return
	}
	*r.prompts[i].explained.count(what)++
	second, all := int(at/time.Second), r.r.Prompted
	if n := len(all); n == 0 || all[n-1].Second != second || all[n-1].Cluster != cluster {
		all = append(all, Traffic{Cluster: cluster, Second: second})
	}
	*all[len(all)-1].count(what)++
	r.r.Prompted = all
}
