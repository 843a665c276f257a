package contract

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/stormwatch/stormwatch/harness/etcdtest"
	"github.com/stormwatch/stormwatch/harness/etcdtest/internal/chaos"
	"github.com/stormwatch/stormwatch/harness/etcdtest/internal/isolate"
	"github.com/stormwatch/stormwatch/harness/etcdtest/internal/search"
)

const (
	leftOut   = "left out by -run, -skip or -failfast"
	outOfTime = "stopped by -timeout"
)

type body = func(*testing.T, *etcdtest.Cluster, search.Controls)

var searchPromise = search.ForContract.(func(*testing.T, etcdtest.Options, search.Promise, body) search.Report)

// rule is a promise and its test.
type rule struct {
	name, sentence string
	runs           int     // of its search; zero: it has only the scripted run
	members        int     // that it needs at least
	only           string  // the faults of its search; empty: all
	fault          string  // the scripted fault that it is about, if any
	fix            string  // a name for stormwatch explain
	causes         []cause // the failures of other promises that its flaw explains
	test           func(*run, workload)
}

// on turns a method of one kind's workload into a test.
func on[W workload](test func(W)) func(*run, workload) {
	return func(_ *run, w workload) { test(w.(W)) }
}

// tries reports whether the promise's search has a kind of fault. A hung leader has a promise of its own.
func (p rule) tries(fault string) bool {
	if p.only == "" {
		return fault != hungLeader
	}
	return slices.Contains(strings.Fields(p.only), fault)
}

// suite tests the promises of one kind of component, and prints what [judge] decides.
type suite struct {
	settings
	kind    kind
	profile chaos.Profile
	trials  []trial
	spins   []string
	halt    string // why the remaining promises cannot be tested
}

func testRules(t *testing.T, rules []rule, k kind, options []Options) {
	t.Helper()
	var names []string
	for _, p := range rules {
		names = append(names, p.name)
	}
	settings, err := newSettings(options, names)
	if err != nil {
		t.Fatalf("contract: %v", err)
	}

	s := suite{settings: settings, kind: k}
	for _, p := range rules {
		s.trials = append(s.trials, trial{rule: p, waived: s.waives(p.name), faultWaived: s.filter.Removes(p.fault), untried: leftOut})
	}
	for i, p := range rules {
		t.Run(p.name, func(t *testing.T) {
			t.Helper()
			s.test(t, i)
		})
	}
	if isolate.Own == nil {
		all := judge(s.trials)
		for _, f := range all.addViolations(s.trials) {
			t.Error(f)
		}
		t.Log(all.table(s.trials))
	}
}

// test is the subtest of one promise.
func (s *suite) test(t *testing.T, i int) {
	t.Helper()
	p := &s.trials[i]
	if p.waived || p.faultWaived {
		t.Skip(waived)
	}
	if s.halt != "" {
		p.untried = s.halt
		t.Skip(s.halt)
	}

	before := judge(s.trials)
	// Components that are left running cost memory, but a flaw in their stop must not fail other promises.
	tidy := before.statusOf(stops) == kept && before.statusOf(stopsInRecovery) == kept
	promise := search.Promise{Tries: p.tries, Spins: &s.spins, Profile: &s.profile}
	promise.Excuse = func(problem chaos.Problem) string { return before.excuse(i, problem) }

	// In case the search ends this subtest, as it does for wrong options.
	p.untried = "see its subtest"
	s.halt = "see the subtest " + p.name
	report := searchPromise(t, s.chaosOptions(p.rule), promise, func(t *testing.T, etcd *etcdtest.Cluster, controls search.Controls) {
		r := newRun(t, etcd, s.settings, controls)
		defer r.end(tidy)
		defer r.recoverPanic()
		if !r.profile.Surveyed {
			r.chaos.NoteProfile(s.kind(r).survey())
			return
		}
		r.promise = p.name
		p.test(r, s.kind(r))
		r.violate(noFlood, r.noFlood())
	})
	p.report = &report
	s.halt = ""

	v := judge(s.trials)[i]
	printReport(t, v, report, s.Chaos.Strict)
	s.decideHalt(t, i, v)
	if v.status == waived || report.End == search.NoStart && !t.Failed() {
		t.Skip(v.detail)
	}
}

func (f finding) String() string {
	text := fmt.Sprintf("broken promise %q: %s", f.breaks.sentence, cmp.Or(f.Problem.Text, "the run has failed as shown above"))
	if f.breaks.fix != "" {
		text += "\nfix: stormwatch explain " + f.breaks.fix
	}
	return text + "\n" + f.Story
}

// printReport prints the search of a promise, and fails its subtest if the promise is broken, or the search has covered too little.
func printReport(t *testing.T, v verdict, report search.Report, strict bool) {
	t.Helper()
	for _, f := range v.findings {
		t.Error(f)
	}
	if v.status == broken && len(v.findings) == 0 {
		t.Error(cmp.Or(v.detail, "its story is with an earlier promise"))
	}
	if report.Err != nil {
		t.Errorf("etcdtest: %v", report.Err)
	}

	if report.End == search.NoStart && report.Stalled > 0 && strict {
		t.Errorf("contract: nothing was tested: %s", v.detail)
	}
	if report.End == search.NoStart || report.End == search.FirstFailure {
		return
	}
	t.Log(report.Summary())
	for _, shortfall := range report.Shortfalls(strict) {
		t.Error(shortfall)
	}
	if len(report.Groups) > 0 {
		printGroups(t, v, report)
	}
}

// printGroups lists the groups of failed runs, after the command for each that has had no story.
func printGroups(t *testing.T, v verdict, report search.Report) {
	t.Helper()
	for _, f := range report.Failures {
		isSimplest := f.Group != nil && f.Faults == len(f.Group.Plan)
		if isSimplest && !slices.ContainsFunc(v.findings, func(other finding) bool { return other.Name == f.Name }) {
			t.Log("for the story of another failure: " + f.Again)
		}
	}
	t.Log(report.ListGroups("Waive"))
}

// decideHalt ends the suite if no other promise can be tried after the one with a verdict.
func (s *suite) decideHalt(t *testing.T, i int, v verdict) {
	t.Helper()
	report := s.trials[i].report
	if report.Unsafe != "" {
		s.halt = fmt.Sprintf("a run of %s has ended the test, since %s", v.name, report.Unsafe)
		t.Errorf("contract: %s", s.halt)
		return
	}
	if report.End == search.Deadline {
		s.halt = outOfTime
		return
	}
	if i > 0 {
		return
	}

	if report.Skipped.Runs > 0 {
		t.Errorf("contract: nothing was tested: %s", v.detail)
	}
	stillWorks := func(f finding) bool {
		return slices.Contains([]chaos.Check{checkSingle, checkNoGap, checkChanges}, f.Problem.Check)
	}
	if t.Failed() && !slices.ContainsFunc(v.findings, stillWorks) {
		s.halt = fmt.Sprintf("it needs the promise %q", v.name)
	}
}
