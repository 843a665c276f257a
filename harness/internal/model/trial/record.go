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
	// Derived is the limit that would apply without a user limit. A longer user limit does not give keys and leaders more time than that.
	Derived time.Duration `json:",omitempty"`
	// UserLimit is the user limit on which Limit is based, or zero. UserLimitOf is the kind of fault if that limit is for this kind alone.
	UserLimit   time.Duration `json:",omitempty"`
	UserLimitOf string        `json:",omitempty"`
	// Grace is the part of Limit that is added to the user limit, because it takes the harness some time to observe a recovery.
	Grace time.Duration
	// Deferred is the part of Limit that passes before the user limit starts to count: the client's startup time, and the time in which
	// updates were stopped.
	Deferred time.Duration
	// CatchUp is how much of the user limit the client used up while updates were stopped.
	CatchUp time.Duration
	// AllowsQuiet means that after a failed read or a compaction, the workload stops updating the affected range. Quiet is that range,
	// until the updates resume.
	AllowsQuiet bool
	Quiet       *delivery.Range
	// Injecting is the position of the fault that was injected last.
	Injecting Position
	// Hit describes the latest fault that has hit. SecondHit means that it is the second of two faults, and Event then describes both.
	Hit
	SecondHit bool
	// From is when the fault ended, or when a trial without one began to wait; zero until then. Samples has each change of the client's
	// state since then.
	From    time.Duration
	Samples []Sample
	// Repeated means that the client has made another request of the kind that the fault hit.
	Repeated bool
	// RepeatedEarlier means that since the fault, the client has repeated a kind of request that it had made before, other than a lease
	// renewal. That suggests that it is starting over.
	RepeatedEarlier bool
	// WithoutLease has the instances that have lost a lease to LoseLease, and have not requested one since.
	WithoutLease []int
	// LeasesLostAt is when that has happened.
	LeasesLostAt time.Duration `json:",omitempty"`
	// Exited means that a program has exited by itself at some point, or that a manager written in Go has returned.
	Exited bool
	// Exits counts how often the client exited while it was starting.
	Exits int
	// Untested is the reason why the trial tested nothing, or empty if it tested something.
	Untested string
	// Recovered describes the client's recovery, for planning follow-up trials. It is nil if the client did not recover, or if the fault is
	// not in [FirstFaults]. A leaked watch or lease does not prevent it.
	Recovered *Recovered
}

// Hit describes what a trial's fault did.
type Hit struct {
	// Fault is the fault's name. Event describes it in words that can follow "After", such as "etcd refused one Put of /a". Fault is empty
	// if there is no fault.
	Fault, Event string
	// Manager and Kind identify the request that the fault hit, if any, and HitAt is the time of the hit.
	Manager int
	Kind    request.Kind
	HitAt   time.Duration
	// AtStartup means that the client was still starting then.
	AtStartup bool
	// Changed is the last write that ChangeAfterRead allowed before it stopped the workload, and ChangedAt is when etcd acknowledged that
	// write.
	Changed   delivery.Write
	ChangedAt time.Duration
	// Harm describes the damage that a write delayed by HoldWrite did, such as "removed the rival's key /a". It is empty if there was none.
	Harm string
}

// Sample is the client's state from time At until the next sample.
type Sample struct {
	At    time.Duration
	State State
}

// AddSample appends a sample, unless the state is the same as in the last one.
func (r *Record) AddSample(at time.Duration, s State) {
	if n := len(r.Samples); n == 0 || !maps.Equal(s, r.Samples[n-1].State) {
		r.Samples = append(r.Samples, Sample{At: at, State: s})
	}
}

// Hold is how long a state has to last to count as a recovery.
const Hold = time.Second

// Recovery returns the start of the first period in which the client matched its baseline for at least [Hold], looking no further than end.
// If ignore is not nil, the gaps for which it returns true do not count.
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

// IsUpkeepLate reports whether the client still lacked a key or a leader when the derived limit expired, although a longer user limit has
// kept the trial going.
func (r *Record) IsUpkeepLate() bool { return len(r.lateUpkeep()) > 0 }

func (r *Record) lateUpkeep() []Gap {
	if r.Derived == 0 || r.Limit <= r.Derived {
		return nil
	}

	isOther := func(g Gap) bool { return !g.IsUpkeep() }
	if at, _ := r.Recovery(r.From+r.Limit, isOther); at >= 0 && at <= r.From+r.Derived {
		return nil
	}
	return slices.DeleteFunc(r.gapsBefore(r.Derived), isOther)
}

// Bound returns the limit that [Record.Took] must meet.
func (r *Record) Bound() time.Duration {
	if r.IsUpkeepLate() {
		return r.Derived
	}
	return r.Limit - r.Grace - r.Deferred
}

// Took returns how long the client took to recover, given that it did so by end. If that exceeds [Record.Bound], Took subtracts the time
// that the user limit does not cover: Deferred, and the wait for a periodic event such as a lease renewal.
func (r *Record) Took(end time.Duration) time.Duration {
	at, _ := r.Recovery(end, nil)
	if whole := max(at-r.From, r.CatchUp); whole <= r.Bound() {
		return whole
	}

	at, _ = r.Recovery(end, func(g Gap) bool { return r.Grace > 0 && g.IsPeriodic() })
	return max(at-r.From-r.Deferred, r.CatchUp)
}

// LastGaps returns the ways in which the client differed from its baseline just before the limit that it has missed.
func (r *Record) LastGaps() []Gap {
	if late := r.lateUpkeep(); len(late) > 0 {
		return late
	}
	return r.gapsBefore(r.Limit)
}

// gapsBefore returns the ways in which the client differed from its baseline in the last 10 s before a limit. It leaves out a gap that
// lasted less than half as long as the longest one. If the limit is short, only its second half counts. Otherwise a key that came back
// after 4 s would be reported as still missing after 10 s.
func (r *Record) gapsBefore(limit time.Duration) (gaps []Gap) {
	// The window exceeds Hold, so a client that has not recovered has a gap in it.
	window := min(10*time.Second, max(limit/2, 2*Hold))
	end, lasted, longest := r.From+limit, map[Item]time.Duration{}, time.Duration(0)
	for _, s := range slices.Backward(r.Samples) {
		length := end - max(s.At, r.From+limit-window)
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

// NoOtherKey is the value of Record.Untested for a trial that needs a second key in a range that has only one. It does not count as missing
// coverage, since that fault could not happen to the client in production either.
const NoOtherKey = "the range has no other key"
