package contract

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/stormwatch/stormwatch/harness/etcdtest"
	"github.com/stormwatch/stormwatch/harness/etcdtest/internal/isolate"
	"github.com/stormwatch/stormwatch/harness/etcdtest/internal/promise"
	"github.com/stormwatch/stormwatch/harness/internal/etcd/explore"
	"github.com/stormwatch/stormwatch/internal/format"
)

// rule is a promise and its test.
type rule struct {
	name, sentence string
	runs           int      // of its search; zero: it has only the scripted run
	members        int      // that it needs at least
	only           string   // the faults of its search; empty: all
	fault          string   // the scripted fault that it is about, if any
	fix            string   // a name for stormwatch explain
	needs          []string // earlier promises whose flaws would break it too
	test           func(*run)
}

// tries reports whether the promise's search has a kind of fault. A hung leader has a promise of its own.
func (p rule) tries(fault string) bool {
	if p.only == "" {
		return fault != hungLeader
	}
	return slices.Contains(strings.Fields(p.only), fault)
}

type status string

const (
	kept      status = "kept"
	broken    status = "broken"
	waived    status = "waived"
	notTested status = "not tested"
)

type verdict struct {
	status status
	detail string
}

// suite tests the promises of one kind of component. All need the first.
type suite struct {
	settings
	start    starter
	rules    []rule
	verdicts map[string]verdict
	failing  map[string]bool // those that are broken or waived, or fail because another is
	halt     string          // why the remaining promises cannot be tested
}

func testRules(t *testing.T, rules []rule, start starter, options []Options) {
	t.Helper()
	var names []string
	for _, p := range rules {
		names = append(names, p.name)
	}
	settings, err := newSettings(options, names)
	if err != nil {
		t.Fatalf("contract: %v", err)
	}

	s := suite{settings: settings, start: start, rules: rules, verdicts: map[string]verdict{}, failing: map[string]bool{}}
	for _, p := range rules {
		s.verdicts[p.name] = verdict{notTested, "left out by -run, -skip or -failfast"}
		t.Run(p.name, func(t *testing.T) {
			t.Helper()
			s.test(t, p)
		})
	}
	if isolate.Own == nil {
		t.Log(s.table())
	}
}

// test is the subtest of one promise.
func (s *suite) test(t *testing.T, p rule) {
	t.Helper()
	if s.waives(p.name) || s.filter.Removes(p.fault) {
		s.verdicts[p.name] = verdict{status: waived}
		s.failing[p.name] = s.waives(p.name) && p.name != deletes // the other workloads then delete nothing
		t.Skip(waived)
	}
	if s.halt != "" {
		s.verdicts[p.name] = verdict{notTested, s.halt}
		t.Skip(s.halt)
	}

	search := &promise.Search{Sentence: p.sentence, Excuse: s.excuse(p), Tries: p.tries}
	if p.fix != "" {
		search.Advice = "\nfix: stormwatch explain " + p.fix
	}
	promise.Attach(t, search)
	t.Cleanup(func() {
		t.Helper()
		s.conclude(t, p, search)
	})

	// Components that are left running cost memory, but a flaw in their stop must not fail other promises.
	tidy := s.verdicts[stops].status == kept && s.verdicts[stopsInRecovery].status == kept
	etcdtest.Chaos(t, func(t *testing.T, etcd *etcdtest.Cluster) {
		r := newRun(t, etcd, s.settings, s.start, search)
		defer r.end(tidy)
		p.test(r)
	}, s.chaosOptions(p))
}

// excuse returns why a failure of a promise may only repeat that of an earlier one, or "".
func (s *suite) excuse(p rule) string {
	for _, name := range append([]string{s.rules[0].name}, p.needs...) {
		if s.failing[name] {
			return fmt.Sprintf("it fails, but needs the promise %q", name)
		}
	}
	return ""
}

// conclude records the verdict on a promise, and what it means for the later ones.
func (s *suite) conclude(t *testing.T, p rule, search *promise.Search) {
	t.Helper()
	v := verdictOf(t, p, search)
	s.verdicts[p.name] = v
	s.failing[p.name] = search.Broken || search.Excuse != "" && search.Untested == search.Excuse

	isFirst := p.name == s.rules[0].name
	if search.Untested != "" && (isFirst || search.Stalled > 0 && s.Chaos.Strict) {
		t.Errorf("contract: nothing was tested: %s", search.Untested)
	}
	if isFirst && t.Failed() {
		s.halt = fmt.Sprintf("it needs the promise %q", p.name)
	}
	if search.Unsafe != "" {
		s.halt = fmt.Sprintf("%q has ended the test, since %s", p.name, search.Unsafe)
	}
}

func verdictOf(t *testing.T, p rule, search *promise.Search) verdict {
	switch {
	case search.Broken:
		return verdict{status: broken}
	case search.Untested != "" || t.Failed() || t.Skipped():
		return verdict{notTested, cmp.Or(search.Untested, "see its subtest")}
	case p.runs > 0 && !search.Faulted:
		return verdict{notTested, "its scripted run has passed, but there was no search"}
	case search.Stalled > 0:
		return verdict{kept, "but the clock stopped in " + format.Plural(search.Stalled, "run", "runs") + ": use stormwatch test"}
	}
	return verdict{status: kept}
}

func (s *suite) table() string {
	var rows []string
	for _, p := range s.rules {
		v := s.verdicts[p.name]
		rows = append(rows, fmt.Sprintf("%s\t%s\t%s", v.status, p.name, cmp.Or(v.detail, p.sentence)))
	}
	return "the promises:\n" + explore.Table(rows)
}
