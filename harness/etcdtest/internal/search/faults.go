package search

import (
	"fmt"
	"slices"
	"strings"

	"github.com/stormwatch/stormwatch/harness/etcdtest/internal/chaos"
)

const unreachedAdvice = "give the code etcd.Endpoints(), or use Start"

// FaultOptions bound the runs of Chaos.
type FaultOptions struct {
	Filter chaos.Filter
	// Faults is the maximum number of faults in a run. If it is zero, the search makes only the run without faults.
	Faults, Runs, Members int
	// Auth is true if the cluster requires a login.
	Auth bool
	// FavorRefusals sets [chaos.Queue.FavorRefusals].
	FavorRefusals bool
	// Ignore lists the kinds of gap that the report should not mention among its limits.
	Ignore []chaos.Gap
	// KillCallers is true if the test has set Options.KillCallers. Chaos ignores that option, and the report says so.
	KillCallers bool
}

type faultStrategy struct {
	options FaultOptions
	queue   chaos.Queue
	shared  chaos.Shared
	floods  []string // the IDs of the requests that flood etcd even in the run without faults
	runs    int
	gaps    [len(chaosLimits)]Tally
}

// Faults returns the strategy of Chaos.
func Faults(o FaultOptions) Strategy {
	s := &faultStrategy{options: o}
	s.shared.Filter = o.Filter
	s.queue = chaos.Queue{Filter: o.Filter, Faults: o.Faults, FavorRefusals: o.FavorRefusals}
	s.queue.Runs = o.Runs - 1 // the first run has no faults, and does not come from the queue
	return s
}

func (s *faultStrategy) newRun(plan chaos.Plan) Run {
	return FaultRun{Run: chaos.NewRun(plan, &s.shared), plan: plan, strategy: s}
}

func (s *faultStrategy) Parse(name string) (Run, bool) {
	plan, ok := chaos.ParsePlan(name)
	return s.newRun(plan), ok
}

func (s *faultStrategy) next() (Run, bool) {
	s.runs++
	if s.runs == 1 {
		return s.newRun(nil), true
	}
	plan, ok := s.queue.Pop()
	return s.newRun(plan), ok
}

// OpenCheck is the message for a check of Always or Recovers that was failing when its test ended, but not yet for too long.
const OpenCheck = "a check was failing when it ended, within its limit so far"

var chaosLimits = [...]Limit{
	chaos.MissedPoint: {Text: "the point of a fault did not come again"},
	chaos.BusyLine:    {Text: fmt.Sprintf("only the first %d requests of a line were points", chaos.MaxPoints)},
	chaos.LongLease:   {Text: fmt.Sprintf("a lease may survive the outages of %v, but not ExpireLeases", chaos.OutageTime)},
	chaos.AfterSettle: {Text: "a write or a new watch came after Settle, and could get no fault"},
	chaos.NoSettle:    {Text: "the test ended without Settle, so what the code does later was not tested"},
	chaos.Excused:     {Text: "LeaseLost was true, so what it excuses was not tested"},
	chaos.LateResult: {
		Text: "a condition of Eventually or Await blocked past its limit, and then held", Advice: "give its requests a short timeout",
	},
	chaos.OpenCheck:    {Text: OpenCheck},
	chaos.BlockedCheck: {Text: "a check of Always or Recovers blocked, and checked nothing meanwhile"},
	chaos.NoProgress:   {Text: "etcd had no progress to report, since nothing was written after the watch began"},
	chaos.Flood: {
		Text:   fmt.Sprintf("a request flooded etcd: it was repeated %d times with no pause and no change", chaos.FloodSize),
		Advice: "pause between the attempts",
	},
}

func (s *faultStrategy) describe(r *Report) {
	r.Groups = s.queue.Failures
	r.Without = s.queue.Filter.Without
	r.Limits = append(r.Limits, s.limits()...)
	if s.options.Faults == 0 {
		r.Scope = "only the healthy run"
		return
	}

	r.Scope = "every fault at every point"
	if s.options.Members == 1 {
		r.NeedMembers = s.queue.Filter.NeedingMembers()
	}
	if len(r.NeedMembers) > 0 {
		r.Scope = "every fault of a single member at every point"
	}
	r.Unasked = s.queue.Filter.Unasked(s.options.Auth)
	for _, e := range s.queue.Filter.Without {
		if s.queue.Removed[e] > 0 {
			r.addWaived(e.String())
		}
	}
}

func (s *faultStrategy) limits() (limits []Limit) {
	if single, several := s.queue.Left(); single+several > 0 {
		text := describeLeft(single, several) + " left out"
		if s.runs > s.options.Runs {
			text += " by Options.Runs"
		}
		limits = append(limits, Limit{Text: text})
	}
	if untried := s.queue.Untried(); len(untried) > 0 {
		limits = append(limits, Limit{Text: "never tried: " + strings.Join(untried, ", ")})
	}
	limits = append(limits, s.filterLimits()...)
	if s.options.KillCallers {
		limits = append(limits, Limit{Text: "only Explore has Options.KillCallers", Advice: "remove it"})
	}

	for gap, seen := range s.gaps {
		if seen.Runs > 0 && !slices.Contains(s.options.Ignore, chaos.Gap(gap)) {
			limits = append(limits, chaosLimits[gap].in(seen))
		}
	}
	return limits
}

// filterLimits counts what Options.Without has removed, and names the entries that have had no effect.
func (s *faultStrategy) filterLimits() (limits []Limit) {
	var removed []string
	for _, e := range s.queue.Filter.Without {
		removed = append(removed, fmt.Sprintf("%d with %s", s.queue.Removed[e], e))
	}
	if len(removed) > 0 && s.options.Faults > 0 {
		limits = append(limits, Limit{Text: "left out by Options.Without: " + strings.Join(removed, ", ")})
	}

	var unmet []string
	for _, e := range s.queue.Filter.With {
		if e.NeedsAuth() && !s.options.Auth {
			limits = append(limits, Limit{Text: e.String() + " needs a login", Advice: "set Options.Auth"})
		} else if s.queue.Added[e] == 0 {
			unmet = append(unmet, e.String())
		}
	}
	if len(unmet) > 0 {
		limits = append(limits, Limit{Text: "Options.With has added no run for " + strings.Join(unmet, ", ")})
	}
	return limits
}

func describeLeft(single, several int) string {
	switch {
	case single == 0:
		return fmt.Sprintf("%d more with several faults", several)
	case several == 0:
		return fmt.Sprintf("%d more with one fault", single)
	}
	return fmt.Sprintf("%d more with one fault and %d with several", single, several)
}

// FaultRun is a run of Chaos.
type FaultRun struct {
	*chaos.Run
	plan     chaos.Plan
	strategy *faultStrategy
}

func (r FaultRun) Name() string  { return r.plan.String() }
func (r FaultRun) IsFirst() bool { return len(r.plan) == 0 }
func (r FaultRun) Faults() int   { return len(r.plan) }

// Likely returns the names of the next n runs. It is only a prediction, because a run may add plans that come sooner.
func (r FaultRun) Likely(n int) (names []string) {
	for _, plan := range r.strategy.queue.Peek(n) {
		names = append(names, plan.String())
	}
	return names
}

func (r FaultRun) queueFurther(o Outcome) { r.strategy.queue.Extend(r.plan, o.Chaos) }

func (r FaultRun) countPass(o Outcome) {
	for gap, example := range o.Chaos.Gaps {
		r.strategy.gaps[gap].add(example)
	}

	// Do not report a flood that also happens without faults, because the test may cause it on purpose.
	for _, flood := range o.Chaos.Floods {
		if r.IsFirst() {
			r.strategy.floods = append(r.strategy.floods, flood.ID)
		} else if !slices.Contains(r.strategy.floods, flood.ID) {
			r.strategy.gaps[chaos.Flood].add(fmt.Sprintf("%s, in the run %s", flood.Text, r.plan))
			return
		}
	}
}

func (r FaultRun) WhyEmpty() string {
	if r.Reached() {
		return ""
	}
	return "no request reached etcd before the body returned, so nothing was tested: end it with etcd.Settle(); " + unreachedAdvice
}
