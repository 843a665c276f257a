package record

import (
	"time"

	"github.com/stormwatch/stormwatch/harness/internal/model/delivery"
	"github.com/stormwatch/stormwatch/harness/internal/model/told"
)

// Deprecated: use [Said], [TargetChange] and [Record.SaidAt].
type (
	Claim = Said
	Move  = TargetChange
)

// Deprecated: use [SaysNothing], [SaysUpToDate] and [SaysOutOfDate].
const (
	ClaimsNothing   = SaysNothing
	ClaimsUpToDate  = SaysUpToDate
	ClaimsOutOfDate = SaysOutOfDate
)

// ClaimAt is [Record.SaidAt].
//
// Deprecated: the name suggests a claim of ownership.
func (r *Record) ClaimAt(t Tenure, at time.Duration) Said { return r.SaidAt(t, at) }

// Reached returns nothing.
//
// Deprecated: situations are not told apart.
func (r *Record) Reached() []string { return nil }

// Severed returns false.
//
// Deprecated: several faults in force have one bound, whatever they do together.
func (r *Record) Severed(string, time.Duration) bool { return false }

// Tardy returns false.
//
// Deprecated: a leader that is too slow for a manager's requests counts as [LostReach].
func (r *Record) Tardy(string, time.Duration) bool { return false }

// Delivers does nothing.
//
// Deprecated: [Record.ToldAt] says when an update reached the manager.
func (w *OpenWatch) Delivers(int64) {}

// Kind is the name of the fault.
//
// Deprecated: it is a field.
func (f Fault) Kind() string { return f.Name }

// Told is UpdateDeliveryLog.
//
// Deprecated: only the harness writes the log.
func (r *Recorder) Told(cluster string, f func(*told.Log)) {
	r.UpdateDeliveryLog(cluster, func(l *delivery.Log) { f((*told.Log)(l)) })
}

// Left records a leftover without its rule.
//
// Deprecated: Use [Recorder.AddLeftover].
func (r *Recorder) Left(after, what string) { r.AddLeftover(Leftover{After: after, What: what}) }
