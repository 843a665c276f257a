package trial

import (
	"maps"
	"slices"
	"time"

	"github.com/stormwatch/stormwatch/harness/internal/model/delivery"
	"github.com/stormwatch/stormwatch/harness/internal/model/request"
)

// Record is what a trial adds to the record of its run. A healthy run has an empty one.
type Record struct {
	Baseline
	// Job is nil unless the client is a job, which has no baseline and no samples.
	Job *JobRecord
	// Limit is how long the client has to recover.
	Limit time.Duration
	// Grace is the part of Limit that goes beyond the user's limit, because a recovery takes time to prove.
	Grace time.Duration
	// Deferred is the part of Limit before the user's limit counts: the time to start, and the time without updates.
	Deferred time.Duration
	// CatchUp is how much of the user's limit the client used while there were no updates.
	CatchUp time.Duration
	// AllowsQuiet means that a failed read or a compaction stops the updates of its range. Quiet is that range, until they continue.
	AllowsQuiet bool
	Quiet       *delivery.Range
	// Injecting is the position of the fault that was injected last.
	Injecting Position
	// Hit is that of the last fault so far. SecondHit means that this is the second, and Event then names both.
	Hit
	SecondHit bool
	// From is when the fault ended, or when a trial without one began to wait; zero until then. Samples has each change of the client's
	// state since then.
	From    time.Duration
	Samples []Sample
	// Repeated means that the client has made another request of the kind that the fault hit.
	Repeated bool
	// RepeatedEarlier means that it has repeated a kind of request from before the fault, other than a renewal. It may be starting over.
	RepeatedEarlier bool
	// WithoutLease has the instances that have lost a lease to LoseLease, and have not requested one since.
	WithoutLease []int
	// Exited means that a program has exited by itself at any time, or that Go code has returned.
	Exited bool
	// Exits counts how often the client exited while it was starting.
	Exits int
	// Untested says why the trial tests nothing; empty if it does.
	Untested string
	// Recovered is nil unless the client has recovered, apart from any leak, and the trial can have follow-ups.
	Recovered *Recovered
}

// Hit is what a fault has done.
type Hit struct {
	// Fault is the fault's name, and Event completes "After": "etcd refused one Put of /a". Both are empty if there is no fault.
	Fault, Event string
	// Manager, Kind and HitAt say whose request it has hit, if any, and when.
	Manager int
	Kind    request.Kind
	HitAt   time.Duration
	// Changed is the key that it has changed for the last time, and ChangedAt when that write was acknowledged.
	Changed   delivery.Write
	ChangedAt time.Duration
	// Harm says what a write that it has delayed did to the rival, as the end of a sentence; empty if nothing.
	Harm string
}

// Sample is the state from an instant on.
type Sample struct {
	At    time.Duration
	State State
}

// AddSample adds a state, unless it is that of the last sample.
func (r *Record) AddSample(at time.Duration, s State) {
	if n := len(r.Samples); n == 0 || !maps.Equal(s, r.Samples[n-1].State) {
		r.Samples = append(r.Samples, Sample{At: at, State: s})
	}
}

// Hold is how long a state has to last to count as a recovery.
const Hold = time.Second

// Recovery returns from when on the client has had a state without gaps for Hold, up to an instant. The gaps that ignore selects do not
// count; it may be nil.
func (r *Record) Recovery(end time.Duration, ignore func(Gap) bool) (at time.Duration, ok bool) {
	at = -1
	for _, s := range r.Samples {
		if at >= 0 && s.At-at >= Hold {
			return at, true
		}
		switch {
		case slices.ContainsFunc(r.Gaps(s.State), func(g Gap) bool { return ignore == nil || !ignore(g) }):
			at = -1
		case at < 0:
			at = s.At
		}
	}
	return at, at >= 0 && end-at >= Hold
}

// Bound returns the limit that [Record.Took] must meet.
func (r *Record) Bound() time.Duration { return r.Limit - r.Grace - r.Deferred }

// Took returns how long a client that has recovered by end needed for it. If that exceeds the user's limit, it leaves out what the limit
// does not cover: the deferred time, and the wait for a periodic task.
func (r *Record) Took(end time.Duration) time.Duration {
	at, _ := r.Recovery(end, nil)
	if whole := max(at-r.From, r.CatchUp); whole <= r.Bound() {
		return whole
	}

	at, _ = r.Recovery(end, func(g Gap) bool { return r.Grace > 0 && g.IsPeriodic() })
	return max(at-r.From-r.Deferred, r.CatchUp)
}

// LastGaps returns the gaps that a client had when its time was up. One that came and went counts if it lasted half as long as any other.
func (r *Record) LastGaps() (gaps []Gap) {
	const window = 10 * time.Second
	end, lasted, longest := r.From+r.Limit, map[Item]time.Duration{}, time.Duration(0)
	for _, s := range slices.Backward(r.Samples) {
		length := end - max(s.At, r.From+r.Limit-window)
		if length <= 0 {
			continue
		}
		for _, g := range r.Gaps(s.State) {
			if lasted[g.Item] == 0 {
				gaps = append(gaps, g)
			}
			lasted[g.Item] += length
			longest = max(longest, lasted[g.Item])
		}
		end -= length
	}
	slices.SortFunc(gaps, func(a, b Gap) int { return a.compare(b.Item) })
	return slices.DeleteFunc(gaps, func(g Gap) bool { return 2*lasted[g.Item] < longest })
}

// NoOtherKey is the Untested of a trial that needs a second key in a range. It leaves nothing untested that could happen to the client.
const NoOtherKey = "the range has no other key"
