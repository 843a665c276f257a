package search

import (
	"fmt"
	"math"
	"slices"

	"github.com/stormwatch/stormwatch/harness/etcdtest/internal/explore"
	"github.com/stormwatch/stormwatch/internal/format"
)

// OrderOptions bound the runs of Explore, as the fields of etcdtest.Options with these names do.
type OrderOptions struct {
	Deviations, Faults, Runs, Steps int
	// Kinds are all faults to try. Optional lists those among them that the test has enabled through an option.
	Kinds, Optional []explore.Fault
}

type orderStrategy struct {
	options OrderOptions
	queue   explore.Queue
	gaps    [len(gapLimits)]Tally
	reached bool            // a caller has reached etcd
	unmet   []explore.Fault // the optional faults that could not be applied to any request so far
}

// Orders returns the strategy of Explore.
func Orders(o OrderOptions) Strategy {
	s := &orderStrategy{options: o, queue: explore.Queue{Deviations: o.Deviations, Faults: o.Faults, Runs: o.Runs}}
	s.unmet = slices.Clone(o.Optional)
	s.queue.Push(nil)
	return s
}

func (s *orderStrategy) newRun(plan explore.Plan) Run {
	return OrderRun{Run: explore.NewRun(plan, s.options.Kinds, s.options.Steps), plan: plan, strategy: s}
}

func (s *orderStrategy) Parse(name string) (Run, bool) {
	plan, ok := explore.ParsePlan(name)
	return s.newRun(plan), ok
}

func (s *orderStrategy) next() (Run, bool) {
	plan, ok := s.queue.Pop()
	return s.newRun(plan), ok
}

var gapLimits = [...]Limit{
	explore.TooLong:  {Text: "requests came after Options.Steps, and were just served", Advice: "raise Options.Steps", NeedsStrict: true},
	explore.Mutex:    {Text: "Go chose who got a mutex next"},
	explore.Handover: {Text: "a caller waited for another outside etcd, where no order is chosen"},
	explore.NoCaller: {
		Text:        "requests during Race had no known caller, and were just served",
		Advice:      "start their goroutines in a caller, and not through time.AfterFunc or pprof.Do, which lose the caller's label",
		NeedsStrict: true,
	},
	explore.AfterRace: {
		Text: "workers made requests after Race, which were just served", Advice: "let a caller wait for its workers, and stop them",
		NeedsStrict: true,
	},
	explore.KeyOrder: {
		Text:        "the keys came in another order than in the run before",
		Advice:      "use a fixed order, or stormwatch test, which repeats the order of maps",
		NeedsStrict: true,
	},
	explore.NewKey:      {Text: "the keys differed from those of the run before"},
	explore.Unreachable: {Text: "requests reached no etcd"},
	explore.WorkerWrite: {
		Text: "a write came from no running caller of Race, so its order was not explored",
		Advice: "start its goroutine in a caller, for example by calling your constructor there, and let that caller wait for the write; " +
			"if the write is a part of shutting down, close your code in t.Cleanup; under time.AfterFunc or pprof.Do, use Chaos instead",
	},
	explore.ExcessWrite: {
		Text:   "a write came after Options.Steps, so its order was not explored",
		Advice: "raise Options.Steps, or let a caller that polls pause between its requests",
	},
}

var unmetLimits = map[explore.Fault]Limit{
	explore.Expired: {Text: "Options.ExpireLeases found no lease of a caller"},
	explore.Delayed: {Text: "Options.DelayWrites found no write of a caller"},
	explore.Killed:  {Text: "Options.KillCallers found no request to die at"},
}

func (s *orderStrategy) describe(r *Report) {
	r.Limits = append(r.Limits, s.limits()...)
	r.Scope = s.scope()
	if unreachable := s.gaps[explore.Unreachable]; unreachable.Runs > 0 && !s.reached {
		r.Err = fmt.Errorf("no caller reached etcd (%s): %s", unreachable.Example, unreachedAdvice)
	}
}

func (s *orderStrategy) limits() (limits []Limit) {
	if s.queue.Cut > 0 {
		limits = append(limits, Limit{Text: "cut short by Options.Runs, complete up to " + deviations(s.queue.Cut-1)})
	}
	for gap, seen := range s.gaps {
		if seen.Runs > 0 {
			limits = append(limits, gapLimits[gap].in(seen))
		}
	}
	for _, fault := range s.unmet {
		limits = append(limits, unmetLimits[fault])
	}
	return limits
}

func (s *orderStrategy) scope() string {
	o := s.options
	scope := "every run with up to " + deviations(o.Deviations)
	if o.Deviations == math.MaxInt {
		scope = "every order of the requests"
	}
	if len(o.Kinds) > 0 && o.Faults < o.Deviations {
		scope += ", with at most " + format.Plural(o.Faults, "fault", "faults")
	}
	return scope
}

func deviations(n int) string { return format.Plural(n, "deviation", "deviations") }

// OrderRun is a run of Explore.
type OrderRun struct {
	*explore.Run
	plan     explore.Plan
	strategy *orderStrategy
}

func (r OrderRun) Name() string  { return r.plan.String() }
func (r OrderRun) IsFirst() bool { return len(r.plan) == 0 }
func (r OrderRun) Faults() int   { return r.plan.Faults() }

func (r OrderRun) countPass(Outcome) {
	if r.Reached() {
		r.strategy.reached = true
	}
	for gap, example := range r.Gaps() {
		r.strategy.gaps[gap].add(example)
	}
}

func (r OrderRun) queueFurther(Outcome) {
	for _, further := range r.FurtherPlans() {
		r.strategy.queue.Push(further)
		r.strategy.unmet = slices.DeleteFunc(r.strategy.unmet, further.Has)
	}
}

func (r OrderRun) WhyEmpty() string {
	if r.Steps() > 0 {
		return ""
	}
	for _, gap := range []explore.Gap{explore.NoCaller, explore.AfterRace} {
		if example, ok := r.Gaps()[gap]; ok {
			return fmt.Sprintf("nothing was explored: %s (%s): %s", gapLimits[gap].Text, example, gapLimits[gap].Advice)
		}
	}
	return "no caller made a request, so nothing was explored: call the code under test in etcd.Race, with etcd.Endpoints()"
}
