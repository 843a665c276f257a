package contract

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/harness/etcdtest/internal/chaos"
	"github.com/stormwatch/stormwatch/harness/etcdtest/internal/search"
)

func failed(check chaos.Check, triggers ...chaos.Trigger) search.Failure {
	return search.Failure{Faults: 1, Problem: chaos.Problem{Check: check, Triggers: triggers, Text: "a problem"}}
}

// electionTrials returns made-up results for the promises of an election. The promises in waive are waived, and every run has passed except
// for the given failures.
func electionTrials(waive string, failures map[string][]search.Failure) (trials []trial) {
	for _, p := range contestRules("leader") {
		t := trial{rule: p, waived: slices.Contains(strings.Fields(waive), p.name)}
		if !t.waived {
			t.searched = true
			t.report = &search.Report{Runs: 2 + len(failures[p.name]), Passed: 2, Faulted: 1, Failures: failures[p.name]}
		}
		trials = append(trials, t)
	}
	return trials
}

// rowsOf returns a line for each verdict, except for promises that were kept without a remark. Each line ends with the failed checks of the
// runs that would be printed.
func rowsOf(all verdicts) (rows []string) {
	for _, v := range all {
		row := strings.TrimSpace(string(v.status) + " " + v.name + " " + v.detail)
		for _, f := range v.stories {
			row += " [" + string(f.Problem.Check) + "]"
		}
		if row != "kept "+v.name {
			rows = append(rows, row)
		}
	}
	return rows
}

func TestFailureIsPutDownOnlyIfTriggerAndCheckFit(t *testing.T) {
	twoLeaders := failed(checkSingle, faulted, leaseLost)
	noLeader := failed(checkWorks, faulted, leaseLost)
	for name, c := range map[string]struct {
		waive    string
		failures map[string][]search.Failure
		want     []string
	}{
		"a failure is put down to a broken promise with the same check and trigger": {
			failures: map[string][]search.Failure{"steps-down": {twoLeaders}, "exclusive": {twoLeaders}},
			want:     []string{"broken steps-down [single]", "blocked exclusive by steps-down"},
		},
		"a failure is put down to a waived promise with the same check and trigger": {
			waive: "steps-down", failures: map[string][]search.Failure{"exclusive": {twoLeaders}},
			want: []string{"waived steps-down", "blocked exclusive by steps-down"},
		},
		"a waived promise does not explain a failure of a different check": {
			waive: "steps-down", failures: map[string][]search.Failure{"lost-lease": {noLeader}},
			want: []string{"waived steps-down", "broken lost-lease [works]"},
		},
		"a waived promise does not explain a failure with a different trigger": {
			waive: "steps-down", failures: map[string][]search.Failure{"exclusive": {twoLeaders, failed(checkSingle, faulted)}},
			want: []string{"waived steps-down", "broken exclusive [single]"},
		},
		"a kept promise does not explain the failure of another promise": {
			failures: map[string][]search.Failure{"exclusive": {twoLeaders}},
			want:     []string{"broken exclusive [single]"},
		},
		"a later waived promise does not explain a failure that it fits no better": {
			waive: "lost-lease", failures: map[string][]search.Failure{"takeover": {failed(checkWorks, faulted, cutOff, leaseLost)}},
			want: []string{"broken takeover [works]", "waived lost-lease"},
		},
		"two promises that fail different checks are both broken": {
			failures: map[string][]search.Failure{"takeover": {failed(checkSuccessor)}, "recovers": {failed(checkWorks, faulted, died)}},
			want:     []string{"broken takeover [successor]", "broken recovers [works]"},
		},
		"a leak after a stop is put down to the waived promise stops": {
			waive: "stops", failures: map[string][]search.Failure{"no-leaks": {failed(checkLeaks, stopped)}},
			want: []string{"waived stops", "blocked no-leaks by stops"},
		},
		"three failures of two checks print one run for each check": {
			failures: map[string][]search.Failure{"stops": {failed(checkQuiet), failed(checkReturns), failed(checkQuiet)}},
			want:     []string{"broken stops [quiet] [returns]"},
		},
		"a busy loop breaks the promise no-flood whichever promise is being tested": {
			failures: map[string][]search.Failure{"stops": {failed(chaos.BusyLoop)}, "no-flood": {failed(chaos.BusyLoop)}},
			want:     []string{"blocked stops by no-flood", "broken no-flood [busy loop]"},
		},
		"a failed setup under a fault is put down to the waived promise recovers": {
			waive: "recovers", failures: map[string][]search.Failure{"stops": {failed(checkWorks, faulted, stopped, settingUp)}},
			want: []string{"blocked stops by recovers", "waived recovers"},
		},
		"a failed setup without a fault breaks one-leader and blocks the others": {
			failures: map[string][]search.Failure{
				"takeover": {failed(checkWorks, healthy, settingUp)}, "steps-down": {failed(checkWorks, healthy, settingUp)},
			},
			want: []string{
				"broken one-leader one of three instances becomes the leader: a run of takeover shows otherwise [works]",
				"blocked takeover by one-leader",
				"blocked steps-down by one-leader",
			},
		},
	} {
		t.Run(name, func(t *testing.T) {
			require.Equal(t, c.want, rowsOf(judge(electionTrials(c.waive, c.failures))))
		})
	}
}

func TestStoryHasMildestFault(t *testing.T) {
	in := func(plan string) search.Failure {
		f := failed(checkWorks, faulted, settingUp)
		f.Name = plan
		return f
	}
	const refusal = "refused@Range:a.go:1"
	trials := electionTrials("", map[string][]search.Failure{
		"stops":    {in("outage@Range:a.go:1")},
		"handover": {in("deadline@Range:a.go:1"), in(refusal + "," + refusal), in(refusal), in("refused@Range:a.go:2")},
	})

	stories := judge(trials)[indexOf(trials, "recovers")].stories
	require.Len(t, stories, 1)
	require.Equal(t, refusal, stories[0].Name)
}

func TestTableBeginsWithBrokenRows(t *testing.T) {
	twoLeaders := failed(checkSingle, faulted, leaseLost)
	trials := electionTrials("", map[string][]search.Failure{"steps-down": {twoLeaders}, "exclusive": {twoLeaders}})
	require.Regexp(t, `^the promises:\n *broken +steps-down .*\n *kept +one-leader `, judge(trials).table(nil))

	names, _ := neededKnown(trials)
	require.Equal(t, []string{"steps-down"}, names)
}

func TestNoDeadlockHasRowOnlyIfNamedOrBroken(t *testing.T) {
	trials := electionTrials("", nil)
	own := &trials[indexOf(trials, noDeadlock)]
	own.report = nil
	require.NotContains(t, judge(trials).rows().table(nil), noDeadlock)

	own.known = true
	require.Regexp(t, `kept +no-deadlock +no run has deadlocked: `+removeFromKnown, judge(trials).rows().table(nil))

	trials[indexOf(trials, stops)].report = nil
	require.Regexp(t, `not tested +no-deadlock +no run has deadlocked, but`, judge(trials).rows().table(nil))
}

func TestKeptRowHasItsLimits(t *testing.T) {
	trials := electionTrials("", map[string][]search.Failure{"steps-down": {failed(checkSingle, faulted, cutOff)}})
	table := judge(trials).table([]chaos.Remark{
		{Promise: stable, Text: "only by day", IsLimit: true},
		{Promise: stable, Text: "only by day", IsLimit: true},
		{Promise: "steps-down", Text: "only by night", IsLimit: true},
		{Promise: handover, Text: "it took 5s", Length: 5 * time.Second},
		{Promise: handover, Text: "it took 3s", Length: 3 * time.Second},
		{Promise: handover, Text: "it goes on renewing"},
	})

	require.Regexp(t, `kept +stable .*, or it leaves \(only by day\)\n`, table)
	require.NotContains(t, table, "only by night")
	require.Regexp(t, `\n *note +handover +it goes on renewing\n *note +handover +it took 5s$`, table)
	require.NotContains(t, table, "it took 3s")
}

func TestAbridgedStoryKeepsFailedCheck(t *testing.T) {
	filler := strings.Repeat("client 1  Range\n", 30)
	story := "run 2 failed:\n" + filler + "test  " + isNotReady + "\n" + filler + "test  the promise is broken\nagain: go test"

	abridged := finding{Failure: search.Failure{Story: story}}.abridged(minRows).Story
	require.Contains(t, abridged, isNotReady)
	require.Less(t, len(abridged), len(story)/3)
}

func TestKeptNeedsEveryRunToPass(t *testing.T) {
	for want, report := range map[string]search.Report{
		"not tested stops 1 of its 3 runs were skipped: a mutex": {
			Runs: 3, Passed: 2, Faulted: 1, Skipped: search.Tally{Runs: 1, Example: "lost@Put:a.go:1: a mutex\nits stacks"},
		},
		"not tested stops stopped by -timeout (2 runs passed)":                  {Runs: 2, Passed: 2, Faulted: 1, End: search.Deadline},
		"not tested stops " + leftOut:                                           {Runs: 3, Passed: 2, Faulted: 1},
		"not tested stops its scripted run has passed, but there was no search": {Runs: 1, Passed: 1},
	} {
		trials := []trial{{rule: rule{name: "stops", sentence: "it stops", runs: 3}, report: &report, untried: outOfTime}}
		require.Equal(t, []string{want}, rowsOf(judge(trials)))
	}
}
