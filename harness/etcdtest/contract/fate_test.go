package contract

import (
	"fmt"
	"math/rand/v2"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/harness/etcdtest/internal/chaos"
	"github.com/stormwatch/stormwatch/harness/etcdtest/internal/search"
	"github.com/stormwatch/stormwatch/internal/testutil"
)

// drawnRun is the randomly generated result of one run of a contract test. problem is nil if the run passes.
type drawnRun struct {
	problem    *chaos.Problem
	violations []search.Violation
	group      int // after a failure, the search may skip the later runs with the same group
}

// drawnTest is a randomly generated contract test: its promises with their options, the results of their runs, and the flag -failfast. The
// first run of each promise stands for its scripted run.
type drawnTest struct {
	trials   []trial
	runs     [][]drawnRun
	failFast bool
}

func pick[T any](random *rand.Rand, all []T) T { return all[random.IntN(len(all))] }

// drawProblem returns a random problem whose check and triggers come from the given causes, so that it often matches one or two of them. A
// few problems match none.
func drawProblem(random *rand.Rand, causes []cause) chaos.Problem {
	c := pick(random, causes)
	p := chaos.Problem{Check: pick(random, c.checks), Text: "a problem"}
	p.Triggers = slices.Concat(c.triggers, pick(random, causes).triggers)
	if random.IntN(10) == 0 {
		p.Check = checkPiles // No cause lists this check, so the problem matches none.
	}
	if random.IntN(100) == 0 {
		return chaos.Problem{} // An empty problem stands for a failed assertion in the user's adapter.
	}
	return p
}

func drawTest(random *rand.Rand) (d drawnTest) {
	rules := pick(random, [][]rule{cacheRules(), registrationRules(), contestRules("leader")})
	var causes []cause
	for _, p := range rules {
		causes = append(causes, p.causes...)
	}
	knownShare := random.Float64()
	unselectedShare := pick(random, []float64{0, 0, 0.4})
	for _, p := range rules {
		t := trial{rule: p, untried: leftOut, waived: random.IntN(12) == 0, unselected: random.Float64() < unselectedShare}
		t.known = !t.waived && random.Float64() < knownShare
		t.unselected = t.unselected && p.hasSubtest()
		d.trials = append(d.trials, t)
	}

	failureShare := random.Float64() / 4
	for i, p := range rules {
		runs := make([]drawnRun, 1+min(p.runs, 6))
		for n := range runs {
			runs[n].group = random.IntN(3)
			if random.Float64() < failureShare {
				runs[n].problem = new(drawProblem(random, causes))
			}
			other := random.IntN(len(rules))
			if random.Float64() < failureShare/4 && other != i && !d.trials[other].waived {
				failure := search.Failure{Faults: min(n, 1), Problem: drawProblem(random, causes)}
				runs[n].violations = []search.Violation{{Failure: failure, Promise: rules[other].name}}
			}
		}
		d.runs = append(d.runs, runs)
	}
	return d
}

// simulation plays through the runs of a drawnTest with the decisions of a real contract test, but without running etcd.
type simulation struct {
	drawnTest
	reports       []search.Report
	subtestFailed bool
	deferrals     int
	prunedByOther bool // an accepted failure of one promise made the search of another promise skip runs
}

// simulate plays d to its end. After the scripted runs, turns picks the promise whose search makes the next run.
func simulate(d drawnTest, turns *rand.Rand) *simulation {
	s := &simulation{drawnTest: d, reports: make([]search.Report, len(d.trials))}
	s.trials = slices.Clone(d.trials)
	s.runs = slices.Clone(d.runs)

	var open []int
	for i, t := range s.trials {
		if t.hasSubtest() && !t.waived && !t.unselected && s.step(i) {
			s.trials[i].searched = true
			open = append(open, i)
		}
	}
	for len(open) > 0 {
		n := turns.IntN(len(open))
		if !s.step(open[n]) {
			open = slices.Delete(open, n, n+1)
		}
	}
	return s
}

// step makes the next run of promise i, unless the decision on that run's failure has to wait for another promise. It reports whether
// promise i has runs left.
func (s *simulation) step(i int) bool {
	report := &s.reports[i]
	if len(s.runs[i]) == 0 || s.failFast && s.subtestFailed {
		s.trials[i].report = report
		return false
	}

	run := s.runs[i][0]
	rest := slices.Clone(s.runs[i][1:])
	if run.problem == nil {
		report.Passed++
		report.Faulted += min(report.Runs, 1)
	} else if _, fate := decide(s.trials, i, *run.problem); fate == deferred {
		s.deferrals++
		return true
	} else {
		rest = s.fail(i, run, rest)
	}

	report.Runs++
	report.Violations = append(report.Violations, run.violations...)
	s.runs[i] = rest
	return len(rest) > 0 || s.step(i)
}

// fail records a failed run, and returns the runs that remain after it.
func (s *simulation) fail(i int, run drawnRun, rest []drawnRun) []drawnRun {
	f, fate := decide(s.trials, i, *run.problem)
	d := f.decision(s.trials, fate)
	s.trials[i].findings = append(s.trials[i].findings, f)
	s.reports[i].Failures = append(s.reports[i].Failures, f.Failure)
	s.subtestFailed = s.subtestFailed || d.Fails

	if !s.trials[i].searched {
		return nil
	}
	if !d.Prunes {
		return rest
	}
	if fate == accepted && f.blamed != i && f.Problem.Check != chaos.BusyLoop {
		s.prunedByOther = true
	}
	return slices.DeleteFunc(rest, func(other drawnRun) bool { return other.group == run.group })
}

func (s *simulation) table() string { return judge(s.trials).table(nil) }

// isRed reports whether go test would exit with a failure.
func (s *simulation) isRed() bool { return s.subtestFailed || judge(s.trials).failsTest() }

func (s *simulation) countRuns() (runs int) {
	for _, report := range s.reports {
		runs += report.Runs
	}
	return runs
}

// draws returns how many random contract tests each property test generates.
func draws() uint64 {
	if testutil.IsNightly() {
		return 40_000
	}
	return 1000
}

var brokenRowRE = regexp.MustCompile(`(?m)^ *broken `)

func TestExitStatusAgreesWithTableProperty(t *testing.T) {
	seen := map[string]int{}
	for seed := range draws() {
		random := rand.New(rand.NewPCG(seed, 0))
		d := drawTest(random)
		s := simulate(d, random)
		table := s.table()
		about := fmt.Sprintf("seed %d: %s", seed, table)

		require.Equal(t, brokenRowRE.MatchString(table), s.isRed(), about)
		require.Equal(t, table, simulate(d, random).table(), "another order of turns, %s", about)
		require.False(t, s.prunedByOther, about)
		for _, v := range judge(s.trials) {
			require.False(t, v.status == kept && len(v.findings) > 0, "%s has a failed run, %s", v.name, about)
			seen[string(v.status)]++
		}

		d.failFast = true
		fast := simulate(d, random)
		require.Equal(t, s.isRed(), fast.isRed(), "-failfast, %s", about)
		require.Equal(t, brokenRowRE.MatchString(fast.table()), fast.isRed(), "-failfast, %s", about)

		seen["deferred"] += s.deferrals
		seen[fmt.Sprint("red=", s.isRed())]++
	}

	for _, outcome := range []string{"broken", "known", "blocked", "deferred", "red=true", "red=false"} {
		require.Greater(t, seen[outcome], 100, "too few draws have had %s", outcome)
	}
}

func TestPrintedLineMakesTestGreenProperty(t *testing.T) {
	lines := 0
	for seed := range draws() {
		random := rand.New(rand.NewPCG(seed, 1))
		d := drawTest(random)
		red := simulate(d, random)
		names, ok := neededKnown(red.trials)
		if !red.isRed() || !ok {
			continue
		}
		lines++

		for i, p := range d.trials {
			d.trials[i].known = slices.Contains(names, p.name)
			require.False(t, d.trials[i].known && p.waived, "seed %d: %s is both waived and known", seed, p.name)
		}
		green := simulate(d, random)
		isPartial := slices.ContainsFunc(d.trials, func(p trial) bool { return p.unselected })
		if isPartial && green.countRuns() != red.countRuns() {
			continue // The suggested Known line warns that it may be incomplete if only some promises were selected.
		}
		require.False(t, green.isRed(), "seed %d: Known: %q after %s\ngives %s", seed, strings.Join(names, " "), red.table(), green.table())
	}
	require.Greater(t, lines, 250)
}
