package recorder

import (
	"slices"
	"time"

	"github.com/stormwatch/stormwatch/harness/internal/model/delivery"
	"github.com/stormwatch/stormwatch/harness/record"
)

// maxPrompted is how many dials, watches or requests can be attributed to one query of the harness. It allows for ten operations that are
// each tried on three members. The cap keeps a hanging probe from excusing a retry loop that runs at the same time.
const maxPrompted = 30

// A prompt is a query that the harness sends to a program, such as a probe. explained counts the etcd traffic that has been attributed to
// the query.
type prompt struct {
	until     time.Duration // when the attribution ends; negative while the program has not responded
	explained delivery.Traffic
}

// Prompt records that the harness is sending a query, such as a probe, to a program. The etcd traffic that follows counts as
// [record.Record.Prompted], because the query may have caused it. That applies to the traffic of every manager, since a standby may forward
// the query.
//
// Call answered when the program has responded. Traffic is then attributed to the query for the duration after, and no longer.
func (r *Recorder) Prompt() (answered func(after time.Duration)) {
	p := &prompt{until: -1}
	r.update(func(at time.Duration, _ *record.Record) {
		r.prompts = append(slices.DeleteFunc(r.prompts, func(p *prompt) bool { return p.isOver(at) }), p)
	})
	return func(after time.Duration) { r.update(func(at time.Duration, _ *record.Record) { p.until = at + after }) }
}

func (p *prompt) isOver(at time.Duration) bool { return p.until >= 0 && p.until <= at }

// countPrompted adds one dial, watch or request to [record.Record.Prompted] if it can be attributed to a query of the harness. The caller
// holds r.mu.
func (r *Recorder) countPrompted(at time.Duration, cluster string, what delivery.Sending) {
	i := slices.IndexFunc(r.prompts, func(p *prompt) bool { return !p.isOver(at) && p.explained.Of(what) < maxPrompted })
	if i < 0 {
		return
	}
	*r.prompts[i].explained.Counter(what)++
	second, all := int(at/time.Second), r.r.Prompted
	if n := len(all); n == 0 || all[n-1].Second != second || all[n-1].Cluster != cluster {
		all = append(all, delivery.Traffic{Cluster: cluster, Second: second})
	}
	*all[len(all)-1].Counter(what)++
	r.r.Prompted = all
}
