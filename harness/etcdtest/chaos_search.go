package etcdtest

import (
	"fmt"
	"strings"

	"github.com/stormwatch/stormwatch/harness/etcdtest/internal/chaos"
	"github.com/stormwatch/stormwatch/harness/etcdtest/internal/promise"
)

// faultSearch is the strategy of Chaos.
type faultSearch struct {
	options Options
	queue   chaos.Queue
	shared  chaos.Shared
	floods  bool // even the healthy run does
	runs    int
	gaps    [len(chaosLimits)]tally
}

// newFaultSearch returns the search of a test. p is nil outside package contract.
func newFaultSearch(o Options, p *promise.Search) strategy {
	s := &faultSearch{options: o}
	s.shared.Filter, _ = o.filter() // resolve has checked it
	if p != nil {
		s.shared.Filter.Only = p.Tries
		s.queue.FavorRefusals = true
	}
	s.queue.Filter = s.shared.Filter
	s.queue.Runs = o.Runs - 1 // after the healthy one
	if !o.NoFaults {
		s.queue.Faults = o.Faults
	}
	return s
}

func (s *faultSearch) newRun(plan chaos.Plan) plannedRun {
	return faultRun{Run: chaos.NewRun(plan, &s.shared), plan: plan, search: s}
}

func (s *faultSearch) parse(name string) (plannedRun, bool) {
	plan, ok := chaos.ParsePlan(name)
	return s.newRun(plan), ok
}

func (s *faultSearch) next() (plannedRun, bool) {
	s.runs++
	if s.runs == 1 {
		return s.newRun(nil), true
	}
	plan, ok := s.queue.Pop()
	return s.newRun(plan), ok
}

var chaosLimits = [...]limit{
	chaos.MissedPoint:  {text: "the point of a fault did not come again"},
	chaos.BusyLine:     {text: fmt.Sprintf("only the first %d requests of a line were points", chaos.MaxPoints)},
	chaos.LongLease:    {text: fmt.Sprintf("a lease may survive the outages of %v, but not ExpireLeases", chaos.OutageTime)},
	chaos.AfterSettle:  {text: "a write or a new watch came after Settle, and could get no fault"},
	chaos.NoSettle:     {text: "the test ended without Settle, so what the code does later was not tested"},
	chaos.Excused:      {text: "LeaseLost was true, so what it excuses was not tested"},
	chaos.LateResult:   {"a condition of Eventually or Await blocked past its limit, and then held", "give its requests a short timeout"},
	chaos.OpenCheck:    {text: "a check was failing when it ended, within its limit so far"},
	chaos.BlockedCheck: {text: "a check of Always or Recovers blocked, and checked nothing meanwhile"},
	chaos.NoProgress:   {text: "etcd had no progress to report, since nothing was written after the watch began"},
	chaos.Unready:      {text: "another flaw kept the promise from being tested"},
	chaos.Flood: {
		fmt.Sprintf("a request flooded etcd: it was repeated %d times with no pause and no change", chaos.FloodSize),
		"pause between the attempts",
	},
}

func (s *faultSearch) limits() (limits []limit) {
	if single, several := s.queue.Left(); single+several > 0 {
		text := describeLeft(single, several) + " left out"
		if s.runs > s.options.Runs {
			text += " by Options.Runs"
		}
		limits = append(limits, limit{text: text})
	}
	if untried := s.queue.Untried(); len(untried) > 0 {
		limits = append(limits, limit{text: "never tried: " + strings.Join(untried, ", ")})
	}
	limits = append(limits, s.filterLimits()...)
	if s.options.KillCallers {
		limits = append(limits, limit{"only Explore has Options.KillCallers", "remove it"})
	}

	for gap, seen := range s.gaps {
		if seen.runs > 0 {
			limits = append(limits, chaosLimits[gap].in(seen))
		}
	}
	return limits
}

// filterLimits counts what Options.Without has removed, and names the entries that have had no effect.
func (s *faultSearch) filterLimits() (limits []limit) {
	var removed []string
	for _, e := range s.queue.Filter.Without {
		removed = append(removed, fmt.Sprintf("%d with %s", s.queue.Removed[e], e))
	}
	if len(removed) > 0 && !s.options.NoFaults {
		limits = append(limits, limit{text: "left out by Options.Without: " + strings.Join(removed, ", ")})
	}

	var unmet []string
	for _, e := range s.queue.Filter.With {
		if s.queue.Added[e] == 0 {
			unmet = append(unmet, e.String())
		}
	}
	if len(unmet) > 0 {
		limits = append(limits, limit{text: "the code gave no occasion for " + strings.Join(unmet, ", ")})
	}
	return limits
}

func (s *faultSearch) unasked() []string {
	if s.options.NoFaults {
		return nil
	}
	return s.queue.Filter.Unasked()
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

func (s *faultSearch) scope() string {
	if s.options.NoFaults {
		return "only the healthy run"
	}
	return "every fault at every point"
}

// check has nothing to add to whyEmpty.
func (*faultSearch) check() error { return nil }

// faultRun is a run of Chaos.
type faultRun struct {
	*chaos.Run
	plan   chaos.Plan
	search *faultSearch
}

func (r faultRun) name() string     { return r.plan.String() }
func (r faultRun) isFirst() bool    { return len(r.plan) == 0 }
func (r faultRun) plansFault() bool { return len(r.plan) > 0 }
func (r faultRun) attach(b *bubble) { b.chaos = r.Run }

func (r faultRun) queueFurther(o outcome) { r.search.queue.Extend(r.plan, o.Chaos) }

func (r faultRun) countPass(o outcome) {
	for gap, example := range o.Chaos.Gaps {
		if gap == chaos.Flood && (r.isFirst() || r.search.floods) {
			r.search.floods = true
			continue // no fault is to blame, and the test may do it on purpose
		}
		r.search.gaps[gap].add(example)
	}
}

func (r faultRun) whyEmpty() string {
	if r.Reached() {
		return ""
	}
	return "no request reached etcd before the body returned, so nothing was tested: end it with etcd.Settle(); " + unreachedAdvice
}
