package rank

import (
	"fmt"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/harness/internal/model/rule"
	"github.com/stormwatch/stormwatch/harness/record"
)

func TestLinesAcceptOnlyTheirFailures(t *testing.T) {
	failure := func(scenario, check, diagnosis, cause string) Failure {
		return Failure{record.Verdict{Check: check, Diagnosis: diagnosis}, scenario, cause}
	}
	failures := map[string]Failure{
		"run":         failure("calm", "freshness", "stale-watch", ""),
		"soak":        failure("", "freshness", "stale-watch", ""),
		"shrunk":      failure("", "freshness", "stale-watch", "Kill"),
		"honesty":     failure("", "honesty", "stale-watch", ""),
		"undiagnosed": failure("", "freshness", "", ""),
		"requirement": failure("hung-leader", "calm", "stale-watch", ""),
		"crash":       failure("", "no crash", "", "no fault"),
	}
	for line, want := range map[string][]string{
		"stale-watch":                     {"run", "soak", "shrunk", "honesty", "requirement"},
		"no-keepalive":                    nil,
		"no-keepalive, honesty":           {"honesty"},
		"freshness":                       {"run", "soak", "undiagnosed"},
		"freshness: stale-watch":          {"run", "soak", "shrunk"},
		"freshness: undiagnosed":          {"undiagnosed"},
		"freshness: Kill":                 {"shrunk"},
		"honesty: Kill":                   nil,
		"honesty: gone since":             nil,
		"no crash: no fault":              {"crash"},
		"no crash: undiagnosed":           {"crash"},
		"calm: stale-watch":               {"run"},
		"calm: leaks, freshness by 10.8s": {"run"},
		"hung-leader: calm":               {"requirement"},
	} {
		entries := ParseKnown([]string{line})
		for _, e := range entries {
			require.NoError(t, e.Validate([]string{"calm", "hung-leader"}), line)
		}
		var got []string
		for name, f := range failures {
			if slices.ContainsFunc(entries, func(e KnownEntry) bool { return e.Accepts(f) }) {
				got = append(got, name)
			}
		}
		require.ElementsMatch(t, want, got, line)
	}
}

func TestMisspeltNamesGetTheNearest(t *testing.T) {
	for line, want := range map[string]string{
		"stale-wach":                   `"stale-wach" names no failure; want a problem or a check; the nearest: stale-watch`,
		"Stale-Watch":                  "the nearest: stale-watch",
		"freshness: stale-wach":        `freshness: no problem is called "stale-wach"; the nearest: stale-watch`,
		"freshness:":                   `no problem is called ""`,
		"freshnes: Kill":               `no check is called "freshnes"; the nearest: freshness`,
		"freshnes: stale-watch":        "the nearest: freshness",
		"calm: one ownr":               `calm: no problem or check is called "one ownr"; the nearest: one owner`,
		"calm: leeks: key-left":        `calm: no check is called "leeks"; the nearest: leaks`,
		"calm: leaks: key-lft":         `calm: no problem is called "key-lft"; the nearest: key-left`,
		"clam: leaks: key-left":        `no scenario is called "clam"`,
		"hung-leadr: honesty":          `no scenario is called "hung-leadr"; the nearest: hung-leader`,
		"stale-watch: it stays behind": "want only the problem's name, stale-watch",
	} {
		require.ErrorContains(t, ParseKnown([]string{line})[0].Validate([]string{"calm", "hung-leader"}), want, line)
	}
	require.NoError(t, KnownEntry{Scope: "last-night", Name: "honesty"}.Validate(nil), "a schedule may have any name")
}

func TestRuleAcceptsOnlyItsUndiagnosedFailures(t *testing.T) {
	failure := func(check, broken, diagnosis string) Failure {
		return Failure{Verdict: record.Verdict{Check: check, Rule: broken, Finding: broken, Diagnosis: diagnosis}, Scenario: "calm"}
	}
	failures := map[string]Failure{
		"foreign":   failure("own keys", rule.ForeignKeyGone, ""),
		"late":      failure("own keys", rule.OwnKeyLate, ""),
		"diagnosed": failure("own keys", rule.OwnKeyLate, "no-retry"),
		"finding":   failure("end state", rule.Unfinished, "unfinished-object"),
		"start":     failure("start", rule.StartFailed, ""),
		"panic":     {Verdict: record.Verdict{Check: "no crash", Rule: rule.Crash, Finding: "crash in a.(*B).run"}},
		"loop":      {Verdict: record.Verdict{Check: "no crash", Rule: rule.BusyLoop, Finding: "busy-loop in a.load"}},
		"exit":      failure("no crash", rule.Crash, ""),
	}
	for line, want := range map[string][]string{
		"own keys: foreign-key-gone":   {"foreign"},
		"own-key-late":                 {"late"},
		"calm: own-key-late":           {"late"},
		"calm: own keys: own-key-late": {"late"},
		"calm: leaks: own-key-late":    nil,
		"leaks: own-key-late":          nil,
		"own keys: undiagnosed":        {"foreign", "late"},
		"unfinished":                   nil,
		"start: start-failed":          {"start"},

		"no crash: crash":               {"panic", "exit"},
		"no crash: busy-loop":           {"loop"},
		"no crash: busy-loop in a.load": {"loop"},
		"no crash: crash in a.(*B).run": {"panic"},
		"no crash: crash in a.load":     nil,
	} {
		list, err := ReadKnown("\ufeff# accepted\r\n  "+line+"\r\n", []string{"calm"})
		require.NoError(t, err, line)

		var got []string
		for name, f := range failures {
			if list.Accepts(f) {
				got = append(got, name)
			}
		}
		require.ElementsMatch(t, want, got, line)
	}
}

func TestRareProblemsGetTheirScenarios(t *testing.T) {
	var failures []Failure
	add := func(v record.Verdict, scenarios ...string) {
		for _, s := range scenarios {
			failures = append(failures, Failure{Verdict: v, Scenario: s})
		}
	}
	add(record.Verdict{Check: "leaks", Rule: rule.GoroutineLeft}, "a", "b", "c", "d")
	add(record.Verdict{Check: "own keys", Rule: rule.OwnKeyLate}, "a", "a", "b", "c")
	add(record.Verdict{Check: "freshness", Diagnosis: "stale-watch", Known: true}, "a", "b", "c")
	add(record.Verdict{Check: "freshness", Diagnosis: "stale-watch"}, "d")
	add(record.Verdict{Check: "freshness", Diagnosis: "no-retry", Known: true}, "a")

	require.Equal(t, "[leaks: goroutine-left a: own keys: own-key-late b: own keys: own-key-late c: own keys: own-key-late stale-watch]",
		fmt.Sprint(ProposeKnown(failures)))
	require.Equal(t, []string{"stale-watch"}, Elsewhere(failures))
}

func TestCheckAppliesToEachProblemAfterIt(t *testing.T) {
	list, err := ReadKnown("calm: no-retry, leaks: key-left, stale-watch, honesty, own keys: own-key-late", []string{"calm"})
	require.NoError(t, err)
	require.Equal(t, KnownList{
		{Scope: "calm", Name: "no-retry"},
		{Scope: "calm", Check: "leaks", Name: "key-left"},
		{Scope: "calm", Check: "leaks", Name: "stale-watch"},
		{Scope: "calm", Name: "honesty"},
		{Scope: "calm", Check: "own keys", Name: "own-key-late"},
	}, list)
}

func TestLineAcceptsNoRelatedProblem(t *testing.T) {
	key := record.Verdict{Check: "leaks", Rule: rule.KeyLeft}
	keyBesideLease := record.Verdict{Check: "leaks", Rule: rule.KeyLeft, Finding: rule.BesideLease}
	lease := record.Verdict{Check: "leaks", Rule: rule.LeaseLeft, Diagnosis: "lease-left"}
	for _, c := range []struct {
		line    string
		verdict record.Verdict
	}{
		{"close-leak, lease-left", key},
		{"close-leak, lease-left", keyBesideLease},
		{"close-leak, undiagnosed", lease},
		{"ignored-update", record.Verdict{Check: "freshness", Rule: rule.NotShown, Diagnosis: "old-values-kept"}},
		{"hang", record.Verdict{Check: "no crash", Rule: rule.JobHang, Finding: rule.MissedLimit}},
		{"calm: freshness", record.Verdict{Check: rule.EndState, Rule: rule.Duplicate}},
	} {
		failure := Failure{Verdict: c.verdict, Scenario: "calm"}
		list, err := ReadKnown(c.line, []string{"calm"})
		require.NoError(t, err, c.line)
		require.False(t, list.Accepts(failure), c.line)

		proposed := ProposeKnown([]Failure{failure})[0].String()
		list, err = ReadKnown(proposed, []string{"calm"})
		require.NoError(t, err, proposed)
		require.True(t, list.Accepts(failure), proposed)
	}
}

func TestLineCanNameItsCandidate(t *testing.T) {
	failure := Failure{Verdict: record.Verdict{Check: "leaks", Diagnosis: "close-leak"}, Scenario: "calm"}
	for _, line := range []string{
		"[the cache] close-leak", "[the cache]: leaks", "[ the cache ]calm: stale-watch, leaks", "[the cache] calm: leaks: close-leak",
	} {
		list, err := ReadKnown(line, []string{"calm"})
		require.NoError(t, err, line)
		require.True(t, list.For("the cache").Accepts(failure), line)
		require.Empty(t, list.For("election"), line)
		require.Equal(t, list[:1], ParseKnown([]string{list[0].String()}), line)
	}

	require.True(t, ParseKnown([]string{"[cache[v2]] close-leak"}).For("cache[v2]").Accepts(failure))

	for _, line := range []string{"[cache]", "[] leaks", "[cache leaks"} {
		_, err := ReadKnown(line, []string{"calm"})
		require.ErrorContains(t, err, "names no failure", line)
	}
}

func TestAnyOutageAcceptsOnlyRunsWithALastingFault(t *testing.T) {
	list, err := ReadKnown("any-outage: one owner: without-its-key\nany-outage: stale-watch", []string{"hung-leader-disk"})
	require.NoError(t, err)

	for _, v := range []record.Verdict{{Check: rule.OneOwner, Rule: rule.WithoutKey}, {Check: "freshness", Diagnosis: "stale-watch"}} {
		require.False(t, list.Accepts(Failure{Verdict: v, Scenario: "registration-deleted"}))
		v.HadOutage = true
		require.True(t, list.Accepts(Failure{Verdict: v, Scenario: "hung-leader-disk"}))
		require.False(t, list.Accepts(Failure{Verdict: v}), "a soak has no scenarios")
	}
	other := record.Verdict{Check: rule.OneOwner, Rule: rule.TwoOwners, HadOutage: true}
	require.False(t, list.Accepts(Failure{Verdict: other, Scenario: "hung-leader-disk"}))
}
