package recorder

import (
	"time"

	"github.com/stormwatch/stormwatch/harness/record"
)

// Work records a sign that the program acts as the holder of its lock.
func (r *Recorder) Work(w record.Work) {
	r.update(func(_ time.Duration, rec *record.Record) { rec.Work = append(rec.Work, w) })
}

// Lock records l as [record.Run.Lock], with the current time as its From. It also makes l the only lock in [record.Run.LockPrefixes].
func (r *Recorder) Lock(l record.Lock) {
	r.update(func(at time.Duration, rec *record.Record) {
		l.From = at
		rec.Lock, rec.LockPrefixes = l, []string{l.Key}
	})
}
