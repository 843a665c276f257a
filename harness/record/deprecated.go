package record

import (
	"time"

	"github.com/stormwatch/stormwatch/harness/internal/model/delivery"
	"github.com/stormwatch/stormwatch/harness/internal/model/told"
)

// Deprecated: Use [Said] instead of Claim, and [TargetChange] instead of Move.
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
// Deprecated: Use [Record.SaidAt].
func (r *Record) ClaimAt(t Tenure, at time.Duration) Said { return r.SaidAt(t, at) }

// Reached returns nothing.
//
// Deprecated: The record does not track which situations a run has reached.
func (r *Record) Reached() []string { return nil }

// Severed returns false.
//
// Deprecated: Overlapping faults have the same failover bound as a single fault, even if together they cut the manager off.
func (r *Record) Severed(string, time.Duration) bool { return false }

// Tardy returns false.
//
// Deprecated: A leader that is too slow for the manager's requests counts as an outage; see [LostReach].
func (r *Record) Tardy(string, time.Duration) bool { return false }

// Delivers does nothing.
//
// Deprecated: Use [Record.ToldAt] to find out when an update reached the manager.
func (w *OpenWatch) Delivers(int64) {}

// Kind returns the name of the fault.
//
// Deprecated: Use the field Name.
func (f Fault) Kind() string { return f.Name }

// Told is like [Recorder.UpdateDeliveryLog].
//
// Deprecated: Only the harness should write to the delivery log.
func (r *Recorder) Told(cluster string, f func(*told.Log)) {
	r.UpdateDeliveryLog(cluster, func(l *delivery.Log) { f((*told.Log)(l)) })
}

// Left records a leftover without its rule.
//
// Deprecated: Use [Recorder.AddLeftover].
func (r *Recorder) Left(after, what string) { r.AddLeftover(Leftover{After: after, What: what}) }
