package record

import "time"

// Probe is one run of the command that asks a program as its users would.
type Probe struct {
	From, To time.Duration
	// Error says why the probe failed. Empty: the program answered.
	Error string
}

// Probe records a probe that has ended.
func (r *Recorder) Probe(p Probe) {
	r.do(func(_ time.Duration, rec *Record) { rec.Probes = append(rec.Probes, p) })
}
