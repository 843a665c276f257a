package gate

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/harness/internal/judge"
	"github.com/stormwatch/stormwatch/harness/internal/judge/rank"
	"github.com/stormwatch/stormwatch/harness/internal/model/rule"
	"github.com/stormwatch/stormwatch/harness/internal/model/runstate"
	"github.com/stormwatch/stormwatch/harness/record"
)

func TestPanicsAreMatchedByFunction(t *testing.T) {
	crash := func(finding, evidence string) record.Verdict {
		return record.Verdict{Check: "no crash", Outcome: record.Failed, Rule: rule.Crash, Finding: finding, Evidence: evidence}
	}
	failure := crash("crash in main.load", "")

	for name, c := range map[string]struct {
		old  record.Verdict
		same bool
	}{
		"panics in the same function match although their evidence differs": {crash("crash in main.load", "another line"), true},
		"panics in different functions do not match": {
			crash("crash in main.store", "in main.store (a.go:1) < main.load (a.go:9)"), false,
		},
		"a call of os.Exit does not match a panic": {crash("", "os.Exit(1) ended the process"), false},
	} {
		require.Equal(t, c.same, shows([]record.Verdict{c.old}, failure, 1), name)
	}
}

func TestOnlyALoopThatEndedARunHidesFailures(t *testing.T) {
	paced := func(function string) record.Verdict { return runstate.Crash(rule.BusyLoop, function, "") }
	fatal := func(function string) record.Verdict {
		v := paced(function)
		v.EndedRun = true
		return v
	}
	stale := record.Verdict{Check: "freshness", Outcome: record.Failed, Rule: rule.Vanished}

	for name, c := range map[string]struct {
		old, own record.Verdict
		isNew    bool
	}{
		"a failure may be new if the baseline's busy loop did not end its run": {paced("main.follow"), stale, true},
		"a failure is not new if a busy loop ended the baseline's run":         {fatal("main.follow"), stale, false},
		"a loop in another function may be new if neither loop ended its run":  {paced("main.follow"), paced("main.renew"), true},
		"a loop is not new if a loop in another function ended the baseline's run": {
			fatal("main.rebuild"), paced("main.follow"), false,
		},
		"a loop that ends its run is not new if the baseline loops in another function": {
			paced("main.follow"), fatal("main.rebuild"), false,
		},
		"a loop may be new if the baseline panics in the same function": {
			runstate.Crash(rule.Crash, "main.follow", ""), paced("main.follow"), true,
		},
	} {
		both := comparison{
			old: []sample{{Verdicts: []record.Verdict{c.old}}}, own: []sample{{Verdicts: []record.Verdict{c.own}}}, needs: fullProof,
		}
		require.Equal(t, c.isNew, len(both.suspects()) > 0, name)
	}
}

// viewRun returns a run with a fault that lasted fault seconds, during which the view was stale for stale seconds. The run has one
// freshness failure for each diagnosis.
func viewRun(stale, fault float64, diagnoses ...string) sample {
	s := sample{Outcome: record.Passed, MaxStaleness: stale * 1000, Harm: &judge.Harm{View: stale * 1000, Faults: fault * 1000}}
	for _, name := range diagnoses {
		failure := record.Verdict{Check: rule.Freshness, Outcome: record.Failed, Rule: rule.StaleView, Diagnosis: name}
		s.Verdicts = append(s.Verdicts, failure)
	}
	return s
}

// keyRun returns a run in which each own key was missing for the given number of milliseconds. The run has one failure of the check "own
// keys" for each diagnosis.
func keyRun(missing map[string]float64, diagnoses ...string) sample {
	s := sample{Outcome: record.Passed, Harm: &judge.Harm{Keys: missing, KeyCounts: map[string]int{}, FirstKeys: map[string]int{"/a": 1}}}
	for pattern := range missing {
		s.Harm.KeyCounts[pattern] = 1
	}
	for _, name := range diagnoses {
		failure := record.Verdict{Check: rule.OwnKeys, Outcome: record.Failed, Rule: rule.OwnKeyLate, Diagnosis: name}
		s.Verdicts = append(s.Verdicts, failure)
	}
	return s
}

// runs returns n runs: few copies of one, followed by copies of other.
func runs(n, few int, one, other sample) []sample {
	return append(slices.Repeat([]sample{one}, few), slices.Repeat([]sample{other}, n-few)...)
}

// always returns as many copies of a run as even the rarest failure needs.
func always(s sample) []sample { return runs(fullProof.oldRuns*fullProof.ownShown, 0, s, s) }

func TestStatusFollowsFromNamesAndHarm(t *testing.T) {
	const (
		staler   = "freshness: staler-than-before"
		missing  = "own keys: missing-longer-than-before"
		onlyKeys = "new: " + missing + "; old: a"
		never    = judge.Forever
	)
	type keys = map[string]float64
	fresh, stale := viewRun(1, 14), viewRun(6, 14, "a")
	paced := sample{Harm: fresh.Harm, Verdicts: []record.Verdict{runstate.Crash(rule.BusyLoop, "f", "")}}
	crashed := sample{Verdicts: []record.Verdict{runstate.Crash(rule.Crash, "f", "")}}
	otherCrash := sample{Verdicts: []record.Verdict{runstate.Crash(rule.Crash, "g", "")}}
	endsEarly := func(diagnosis string) sample {
		s := viewRun(1, 0, diagnosis)
		s.Verdicts[0].BeforeFault = true
		return s
	}
	early := endsEarly("b")
	gaveUp := sample{Verdicts: crashed.Verdicts, Harm: fresh.Harm}
	crashedTrial := sample{Verdicts: crashed.Verdicts, Trials: []sample{crashed}}
	twoKeys := keyRun(keys{"/a": 0})
	twoKeys.Harm.FirstKeys["/a"] = 2
	cleanedUp := keyRun(keys{"/a": never})
	cleanedUp.Verdicts = []record.Verdict{{Check: rule.OwnKeys, Outcome: record.Skipped, Finding: rule.OwnKeyAbandoned}}
	duringOutage := viewRun(1, 60)
	duringOutage.MaxStaleness = 61_000

	for name, c := range map[string]struct {
		old, own []sample
		want     string
	}{
		"a failure in 5 of 10 runs is new if the baseline never has it": {
			always(fresh), runs(10, 5, stale, fresh), "new: a",
		},
		"a failure in only 4 of 10 runs is undecided": {
			always(fresh), runs(10, 4, stale, fresh), "not judged: a",
		},
		"a failure is old if the baseline has it in 1 of 32 runs": {
			runs(32, 31, fresh, stale), always(stale), "old: a",
		},
		"a new diagnosis is no worse if the baseline fails with equal staleness": {
			always(viewRun(13, 14, "b")), always(viewRun(13, 14, "a")), "no worse: a",
		},
		"a new diagnosis is new if the view is stale for 3 s longer than in the baseline": {
			always(viewRun(10, 14, "b")), always(viewRun(13, 14, "a")), "new: a",
		},
		"a new diagnosis with equal staleness is new if the baseline passed once": {
			runs(32, 31, viewRun(13, 14, "b"), viewRun(13, 14)), always(viewRun(13, 14, "a")), "new: a",
		},
		"a new diagnosis is no worse if the staleness grew only with a longer fault": {
			always(viewRun(13, 14, "b")), always(viewRun(89, 168, "a")), "no worse: a",
		},
		"a new diagnosis is new if the view is stale for a larger share of a shorter fault": {
			always(viewRun(89, 168, "b")), always(viewRun(13, 14, "a")), "new: a",
		},
		"an old failure stays old at exactly twice the baseline's staleness plus 5 s": {
			always(viewRun(10, 99, "a")), always(viewRun(25, 99, "a")), "old: a",
		},
		"staleness above twice the baseline's plus 5 s is a new problem beside the old one": {
			always(viewRun(10, 99, "a")), always(viewRun(26, 99, "a")), "new: " + staler + "; old: a",
		},
		"a new diagnosis and much longer staleness are two new problems": {
			always(fresh), always(viewRun(13, 14, "a")), "new: a, " + staler,
		},
		"much longer staleness is new even if both builds pass their own limits": {
			always(viewRun(4, 14)), always(viewRun(40, 168)), "new: " + staler,
		},
		"staleness that is due to a longer outage is no problem": {always(fresh), always(duringOutage), ""},
		"a higher maximum staleness is new if the baseline is too old to report its harm": {
			always(sample{MaxStaleness: 1000}), always(duringOutage), "new: " + staler,
		},
		"much longer staleness is new if the baseline's busy loop did not end its run": {
			always(paced), always(viewRun(40, 99)), "new: " + staler,
		},
		"long staleness is not reported if the baseline crashed": {
			always(crashed), always(viewRun(40, 99)), "",
		},
		"a failure is not judged if the baseline always ended before any fault": {
			always(early), always(stale), "not judged: a",
		},
		"a rare failure is not judged if the baseline always ended before any fault": {
			always(early), runs(10, 1, stale, fresh), "not judged: a",
		},
		"a crash is not judged if the baseline always ended before any fault": {
			always(early), always(crashed), "not judged: no crash: crash in f",
		},
		"a failure is new if the baseline reached the fault in 1 of 32 runs": {
			runs(32, 31, early, fresh), always(stale), "new: a",
		},
		"a failure before any fault is new if the baseline ended early with another diagnosis": {
			always(early), always(endsEarly("a")), "new: a",
		},
		"a failure is not judged if the baseline always crashed": {
			always(crashed), always(stale), "not judged: a",
		},
		"a failure is new if the baseline gave up with an error but left a record": {always(gaveUp), always(stale), "new: a"},
		"a crash is new if the baseline crashed in another function": {
			always(otherCrash), always(crashed), "new: no crash: crash in f",
		},
		"a failure is new if the baseline crashed only in one of its trials": {
			always(crashedTrial), always(stale), "new: a",
		},
		"a key that returns late is no worse if it never returned in the baseline": {
			always(keyRun(keys{"/a": never}, "b")), always(keyRun(keys{"/a": 60e3}, "a")), "no worse: a",
		},
		"a key that never returns is a new problem if it returned late in the baseline": {
			always(keyRun(keys{"/a": 60e3}, "a")), always(keyRun(keys{"/a": never}, "a")), onlyKeys,
		},
		"a key that never returns is no worse if the baseline abandoned that key": {
			always(cleanedUp), always(keyRun(keys{"/a": never}, "a")), "no worse: a",
		},
		"lacking a key that the baseline keeps is a new problem": {
			always(keyRun(keys{"/a": 0})), always(keyRun(nil)), "new: " + missing,
		},
		"keeping one key of a pattern is a new problem if the baseline keeps two": {
			always(twoKeys), always(keyRun(keys{"/a": 0})), "new: " + missing,
		},
		"lacking a key that the baseline wrote only after a fault is no problem": {
			always(keyRun(keys{"/a": 0, "/a2": 0})), always(keyRun(keys{"/a": 0})), "",
		},
		"a key that is missing for 9 s is no problem if the baseline does not keep it": {
			always(keyRun(keys{"/a": 0})), always(keyRun(keys{"/a": 0, "/b": 9e3})), "",
		},
		"a second lost key and a new diagnosis are two new problems": {
			always(keyRun(keys{"/a": never, "/b": 0}, "b")), always(keyRun(keys{"/a": never, "/b": never}, "a")), "new: a, " + missing,
		},
		"a second lost key is a new problem beside the old diagnosis": {
			always(keyRun(keys{"/a": never, "/b": 0}, "a")), always(keyRun(keys{"/a": never, "/b": never}, "a")), onlyKeys,
		},
	} {
		both := comparison{
			old: c.old, own: c.own[:fullProof.ownRuns], needs: fullProof, comparesHarm: true,
			isAccepted: func(record.Verdict) bool { return false },
		}
		failures := both.failures(c.own[0])
		for i, v := range failures {
			failures[i].Baseline, _ = both.status(v)
			failures[i].Known = failures[i].Baseline != rank.New
		}
		require.Equal(t, c.want, rank.ByStatus(failures), name)
	}
}

func TestFailureOfARuleThatIsStillBrokenHasNotGone(t *testing.T) {
	both := comparison{old: always(viewRun(9, 14, "b")), own: always(viewRun(13, 14, "a"))}
	require.Empty(t, both.gone())
	both.own = always(keyRun(nil, "a"))
	require.Len(t, both.gone(), 1)
}

// firstStatus returns the status of the first failure in the run first, if every baseline run equals old and every further run of the
// current build equals rerun. Failures of the rule KeyLeft count as listed in --known.
func firstStatus(old, first, rerun sample) string {
	both := comparison{
		old: always(old), own: runs(fullProof.ownRuns, 1, first, rerun), needs: fullProof, comparesHarm: true,
		isAccepted: func(v record.Verdict) bool { return v.Rule == rule.KeyLeft },
	}
	status, _ := both.status(both.failures(first)[0])
	return status
}

func TestRepeatsMayHaveAnotherName(t *testing.T) {
	leaks := func(rules ...string) (s sample) {
		for _, name := range rules {
			s.Verdicts = append(s.Verdicts, record.Verdict{Check: "leaks", Outcome: record.Failed, Rule: name})
		}
		return s
	}
	slow, hung := leaks(rule.SlowClose), leaks(rule.HungClose)

	require.Equal(t, rank.New, firstStatus(leaks(), slow, hung))
	require.Equal(t, rank.New, firstStatus(leaks(rule.GoroutineLeft), slow, hung), "beside an old leak")
	require.Equal(t, rank.Undecided, firstStatus(hung, slow, hung), "the other name is old")
	require.Equal(t, rank.Undecided, firstStatus(leaks(), slow, leaks(rule.KeyLeft)), "the other name is accepted")
	require.Equal(t, rank.Undecided, firstStatus(leaks(), leaks(rule.SlowClose, rule.HungClose), hung), "the first run has both")
	require.Equal(t, rank.Undecided, firstStatus(leaks(), slow, viewRun(1, 14, "a")), "another check")
	require.Equal(t, rank.Undecided, firstStatus(viewRun(9, 14, "a"), viewRun(13, 14, "b"), viewRun(9, 14, "c")), "the others are no worse")
	require.Equal(t, rank.Undecided, firstStatus(viewRun(1, 14), viewRun(13, 14), viewRun(3, 14, "a")), "the others do little harm")
}

func TestMovedPanicIsDoubtful(t *testing.T) {
	panics := func(text, function string) sample {
		v := runstate.Crash(rule.Crash, function, "")
		v.Panic = "panic: " + text
		return sample{Verdicts: []record.Verdict{v}}
	}
	old, moved, other := panics("gone, in cache", "f"), panics("gone, in cache", "g"), panics("gone, in store", "h")

	require.Equal(t, rank.Doubtful, firstStatus(old, moved, moved))
	require.Equal(t, rank.New, firstStatus(old, other, other))
	require.Equal(t, rank.Undecided, firstStatus(old, other, moved), "a rare panic does not borrow the repeats of a moved one")
}

func TestHarmOfEndWatchNeedsTheSameWatches(t *testing.T) {
	type watches = map[string]bool
	for name, c := range map[string]struct {
		before, now watches
		isCompared  bool
	}{
		"compares the harm if the run has no EndWatch fault":              {nil, nil, true},
		"compares the harm if the watch requires a leader in both builds": {watches{"/a": true}, watches{"/a": true}, true},
		"compares the harm if only a newly added watch requires a leader": {
			watches{"/a": false}, watches{"/a": false, "/b": true}, true,
		},
		"skips the comparison if the watch requires a leader only in the new build": {watches{"/a": false}, watches{"/a": true}, false},
		"skips the comparison if the watch requires a leader only in the baseline":  {watches{"/a": true}, watches{"/a": false}, false},
		"skips the comparison if one of two watches newly requires a leader": {
			watches{"/a": true, "/b": false}, watches{"/a": true, "/b": true}, false,
		},
	} {
		old, own := viewRun(1, 14), viewRun(20, 14)
		old.Harm.RequiresLeader = c.before
		own.Harm.RequiresLeader = c.now
		both := comparison{
			old: always(old), own: always(own), comparesHarm: true, isAccepted: func(record.Verdict) bool { return false },
		}
		require.Equal(t, c.isCompared, len(both.failures(own)) > 0, name)
	}
}

func TestGreaterHarmNamesFaultAndDiagnosis(t *testing.T) {
	evidence := func(old, own sample) string {
		both := comparison{old: always(old), own: always(own), comparesHarm: true, isAccepted: func(record.Verdict) bool { return false }}
		return both.greaterHarms(own)[0].Evidence
	}

	stale := viewRun(40, 99, "stale-watch")
	stale.Harm.FaultNames = "Freeze(alpha/m1)"
	require.Contains(t, evidence(viewRun(1, 99), stale), "\nFaults: Freeze(alpha/m1)\nDiagnosis: stale-watch: ")

	lost := keyRun(map[string]float64{"/a": judge.Forever})
	lost.Harm.FaultNames = "LoseLease(alpha)"
	require.Regexp(t, `did not come back.*\nFaults: LoseLease\(alpha\)$`, evidence(keyRun(map[string]float64{"/a": 0}), lost))
}

// failing returns a complete run with the given failures.
func failing(failures ...record.Verdict) sample {
	for i := range failures {
		failures[i].Outcome = record.Failed
	}
	return sample{Outcome: record.Failed, Harm: &judge.Harm{}, Verdicts: failures}
}

var (
	lateClaim    = record.Verdict{Check: rule.OneOwner, Rule: rule.WithoutKey, Ending: rule.EndedLate, LastedMs: 350}
	endlessClaim = record.Verdict{Check: rule.OneOwner, Rule: rule.WithoutKey, Ending: rule.NeverEnded, LastedMs: 36_000}
)

func TestEndlessFailureIsNotALateOne(t *testing.T) {
	late, endless := failing(lateClaim), failing(endlessClaim)

	require.Equal(t, rank.New, firstStatus(late, endless, endless))
	require.Equal(t, rank.Old, firstStatus(endless, late, late))
	require.Equal(t, rank.Undecided, firstStatus(late, endless, late), "late claims do not confirm a rare endless one")

	longClaim := lateClaim
	longClaim.LastedMs = 60_000
	require.Equal(t, rank.Old, firstStatus(failing(longClaim), endless, endless), "a shorter run has cut the same claim off")

	ofOlderRelease := failing(record.Verdict{Check: rule.OneOwner, Rule: rule.WithoutKey})
	require.Equal(t, rank.Old, firstStatus(ofOlderRelease, endless, endless), "the baseline does not say whether its claim ended")
}

func TestOnlyAWorseEndlessFailureUncoversAnother(t *testing.T) {
	vacancy := record.Verdict{Check: rule.OneOwner, Rule: rule.Ownerless, Finding: rule.Ownerless, Ending: rule.NeverEnded}
	dropped := record.Verdict{Check: rule.OneOwner, Rule: rule.ClaimDropped, Finding: rule.Ownerless}
	hung := record.Verdict{Check: rule.Leaks, Rule: rule.HungClose}
	leak := record.Verdict{Check: rule.Leaks, Rule: rule.LeaseLeft}
	wiped := record.Verdict{Check: rule.OwnKeys, Rule: rule.ForeignKeyGone}
	twoOwners := record.Verdict{Check: rule.OneOwner, Rule: rule.TwoOwners, Ending: rule.NeverEnded}

	for name, c := range map[string]struct {
		old, own sample
		want     string
	}{
		"a leak is uncovered if the baseline's Close hung": {
			failing(hung), failing(leak), rank.Uncovered,
		},
		"a lock without an owner is uncovered if the baseline's false claim never ended": {
			failing(endlessClaim), failing(vacancy, hung), rank.Uncovered,
		},
		"a hung Close is uncovered if the baseline's false claim never ended": {
			failing(endlessClaim), failing(hung, lateClaim), rank.Uncovered,
		},
		"a dropped claim is uncovered if the baseline's lock never got an owner": {
			failing(vacancy), failing(dropped), rank.Uncovered,
		},
		"a hung Close is new if the baseline only leaked": {failing(leak), failing(hung), rank.New},
		"an endless false claim is new if the baseline's lock never got an owner": {
			failing(vacancy, hung), failing(endlessClaim), rank.New,
		},
		"a claim that ends late is new if the baseline's lock never got an owner": {
			failing(vacancy), failing(lateClaim), rank.New,
		},
		"a leak is new if the baseline's false claim did end": {
			failing(lateClaim), failing(leak), rank.New,
		},
		"a leak is new if Close hangs in both builds": {
			failing(hung), failing(leak, hung), rank.New,
		},
		"a leak is new if the baseline's endless claim remains under another rule": {
			failing(endlessClaim), failing(leak, twoOwners), rank.New,
		},
		"a crash is new although the baseline's Close hung": {
			failing(hung), failing(runstate.Crash(rule.Crash, "f", "")), rank.New,
		},
		"a busy loop is new although the baseline's false claim never ended": {
			failing(endlessClaim), failing(runstate.Crash(rule.BusyLoop, "f", "")), rank.New,
		},
		"excessive traffic is new although the baseline's Close hung": {
			failing(hung), failing(record.Verdict{Check: rule.Gentleness}), rank.New,
		},
		"deleting another client's key is new although the baseline's false claim never ended": {
			failing(endlessClaim), failing(wiped), rank.New,
		},
		"wrong data in a view is new although the baseline's false claim never ended": {
			failing(endlessClaim), failing(record.Verdict{Check: rule.NothingLost}), rank.New,
		},
	} {
		require.Equal(t, c.want, firstStatus(c.old, c.own, c.own), name)
	}
	require.Equal(t, rank.New, firstStatus(failing(hung), failing(leak), failing(leak, hung)), "it was cured with one seed only")
	crashed := failing(runstate.Crash(rule.Crash, "f", ""))
	require.Equal(t, rank.Undecided, firstStatus(failing(hung), failing(leak), crashed), "a crash does not show that the hang is cured")
}

func TestMilderFormOfAProblemIsNotOld(t *testing.T) {
	slow := failing(record.Verdict{Check: rule.Gentleness, Rule: rule.DeadConnection, Diagnosis: "no-keepalive"})
	stale := failing(record.Verdict{Check: rule.Freshness, Rule: rule.StaleView, Diagnosis: "no-keepalive"})
	require.Equal(t, rank.New, firstStatus(slow, stale, stale))
	require.Equal(t, rank.Old, firstStatus(stale, slow, slow))

	claim := func(seconds, fault float64) sample {
		v := lateClaim
		v.LastedMs = seconds * 1000
		s := failing(v)
		s.Harm.Faults = fault * 1000
		return s
	}
	require.Equal(t, rank.New, firstStatus(claim(1, 20), claim(80, 20), claim(80, 20)))
	require.Equal(t, rank.Old, firstStatus(claim(1, 20), claim(7, 20), claim(7, 20)), "twice as long, plus 5 s")
	require.Equal(t, rank.Old, firstStatus(claim(10, 20), claim(60, 120), claim(60, 120)), "the claim has grown with its fault")
}

func TestRareFailureNeedsMoreRunsOfTheBaseline(t *testing.T) {
	leak := failing(record.Verdict{Check: rule.Leaks, Rule: rule.LeaseLeft})
	status := func(oldRuns int, needs proof, isSoak bool) string {
		both := comparison{old: runs(oldRuns, 0, leak, failing()), own: runs(8, 2, leak, failing()), needs: needs, isSoak: isSoak}
		excuse, _ := both.excuse(leak.Verdicts[0])
		return excuse
	}

	require.Empty(t, status(79, fullProof, false))
	require.Equal(t, rank.Undecided, status(80, fullProof, false))
	require.Equal(t, rank.Doubtful, status(4, quickProof, false), "another problem has failed the gate")
	require.Equal(t, rank.Doubtful, status(4, fullProof, true))
}

func TestMilderRepeatsProveAProblemUnlessTheBaselineHasThem(t *testing.T) {
	claim := func(seconds float64) sample {
		failure := record.Verdict{
			Check: rule.OneOwner, Outcome: record.Failed, Rule: rule.WithoutKey, Ending: rule.EndedLate, LastedMs: seconds * 1000,
		}
		return sample{Outcome: record.Failed, Verdicts: []record.Verdict{failure}}
	}
	c := comparison{needs: fullProof, own: []sample{claim(60), claim(15), claim(15)}, old: []sample{{Outcome: record.Passed}}}
	require.Equal(t, 3, c.timesShown(c.own[0].Verdicts[0]))

	c.old = append(c.old, claim(15))
	require.Equal(t, 1, c.timesShown(c.own[0].Verdicts[0]))
}
