package recorder

import (
	"time"

	"github.com/stormwatch/stormwatch/harness/record"
)

// Probe records a probe that has ended.
func (r *Recorder) Probe(p record.Probe) {
	r.update(func(_ time.Duration, rec *record.Record) { rec.Probes = append(rec.Probes, p) })
}
