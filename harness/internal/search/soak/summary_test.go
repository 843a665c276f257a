package soak

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/harness/internal/judge/check"
	"github.com/stormwatch/stormwatch/harness/internal/judge/rank"
	"github.com/stormwatch/stormwatch/harness/record"
)

// summaryOf returns the summary of some result lines. It fails the test if the same lines in reverse order give another summary.
func summaryOf(t *testing.T, lines ...Line) *Summary {
	t.Helper()
	forth, back := newTally(), newTally()
	for i := range lines {
		require.NoError(t, forth.add("here", lines[i]))
		require.NoError(t, back.add("here", lines[len(lines)-1-i]))
	}
	require.Equal(t, forth.summary(), back.summary())
	return forth.summary()
}

func failedLine(seed uint64, checkName string, explained ...Explained) Line {
	return Line{
		Seed: seed, Outcome: record.Failed, Failed: []Failure{{Check: checkName, Evidence: fmt.Sprintf("evidence %d\nmore", seed)}},
		Explained: explained, Digest: fmt.Sprint(seed), Again: fmt.Sprintf("try %d", seed), Virtual: 1_800_000,
	}
}

func TestQuantilesOfRecoveries(t *testing.T) {
	var lines []Line
	for i := range uint64(200) { // The recovery times are 10, 20, … 2000 ms, in a shuffled order.
		took := float64((i*73%200)+1) * 10
		lines = append(lines, Line{Seed: i, Outcome: record.Passed, Recoveries: []Recovery{
			{Fault: "Kill", Took: took, Bound: 4000}, {Fault: "Kill", Healed: true, Took: 2 * took, Bound: 5000},
		}})
	}
	lines = append(lines, Line{
		Seed: 1000, Outcome: record.Passed,
		Recoveries: []Recovery{{Fault: "Freeze", Took: 30, Bound: 60}, {Fault: "Freeze", Took: -1, Bound: 90}},
	})
	s := summaryOf(t, lines...)
	at := func(f float64) *float64 { return &f }
	require.Equal(t, []FaultRecovery{
		{Fault: "Freeze", N: 2, Late: 1, P50: at(30), P90: nil, P99: nil, Max: nil, Bound: 90, Used: 0.5},
		{Fault: "Kill", N: 200, P50: at(1000), P90: at(1800), P99: at(1980), Max: at(2000), Bound: 4000, Used: 0.5},
		{Fault: "Kill, healed", N: 200, P50: at(2000), P90: at(3600), P99: at(3960), Max: at(4000), Bound: 5000, Used: 0.8},
	}, s.Recoveries)
}

func TestSummaryMarksUnapproachedBounds(t *testing.T) {
	line := func(seed uint64, calm, start float64) Line {
		return Line{
			Seed: seed, Outcome: record.Passed,
			Margins: []check.Margin{{Bound: "calm", Used: calm}, {Bound: "start", Used: start}},
		}
	}
	s := summaryOf(t, line(1, 0.1, 0.3), line(2, 0.5, 0.499), line(3, 0.2, 0.1))
	require.Equal(t, []BoundUse{{Bound: "calm", N: 3, P50: 0.2, Max: 0.5, Approached: true}, {Bound: "start", N: 3, P50: 0.3, Max: 0.499}},
		s.Bounds)
	var text bytes.Buffer
	s.Print(&text)
	require.Regexp(t, `(?m)^calm +3 +20 % +50 % *$`, text.String())
	require.Regexp(t, `(?m)^start +3 +30 % +49 % +never approached$`, text.String())
}

func TestFailuresAreGroupedByCheckAndCause(t *testing.T) {
	kind := func(checkName, kind string, seed int) Explained {
		return Explained{Check: checkName, Kind: kind, Text: fmt.Sprintf("cause %d", seed), File: fmt.Sprintf("failures/%d.txt", seed)}
	}
	s := summaryOf(t,
		failedLine(7, "freshness", kind("freshness", "HangDisk on the leader", 7)),
		failedLine(3, "freshness", kind("freshness", "HangDisk on the leader", 3)),
		failedLine(4, "freshness", kind("freshness", "Freeze", 4)),
		// Seeds 5 and 6 have no cause, but other failures of freshness do, so these two are only counted as unexplained.
		failedLine(5, "freshness"), failedLine(6, "freshness"),
		// No failure of honesty has a cause, so seeds 8 and 9 form one group that is named after the check.
		failedLine(8, "honesty"), failedLine(9, "honesty"),
		failedLine(2, "leaks", Explained{Check: "leaks", Problem: "it did not fail when rerun"}),
	)
	require.Equal(t, Outcomes{Failed: 8}, s.Outcomes)
	require.Equal(t, []Group{
		{
			Key: "freshness: HangDisk on the leader", Check: "freshness", Kind: "HangDisk on the leader", Count: 2, Seed: 3,
			Evidence: "evidence 3", Cause: "cause 3",
			File: "failures/3.txt", Again: "try 3",
		},
		{Key: "honesty", Check: "honesty", Count: 2, Seed: 8, Evidence: "evidence 8", Again: "try 8"},
		{
			Key: "freshness: Freeze", Check: "freshness", Kind: "Freeze", Count: 1, Seed: 4, Evidence: "evidence 4", Cause: "cause 4",
			File:  "failures/4.txt",
			Again: "try 4",
		},
		{
			Key: "leaks: no cause found", Check: "leaks", Kind: "no cause found", Count: 1, Seed: 2, Evidence: "evidence 2",
			Cause: "none was found: it did not fail when rerun", Again: "try 2",
		},
	}, s.Failures)
	require.Equal(t, []Unexplained{{"freshness", 2}}, s.Unexplained)
}

func TestRunJoinsGroupPerFailedCheck(t *testing.T) {
	l := failedLine(1, "freshness")
	l.Failed = append(l.Failed, Failure{Check: "honesty", Evidence: "lies"}, Failure{Check: "freshness", Evidence: "of another cluster"})
	s := summaryOf(t, l)
	require.Equal(t, Outcomes{Failed: 1}, s.Outcomes)
	require.Len(t, s.Failures, 2)
	require.Equal(t, 1, s.Failures[0].Count)
}

func TestFailuresAreNewKnownOrGone(t *testing.T) {
	known, err := rank.ReadKnownLines(strings.NewReader("\ufeff# since last week\r\n\r\n  freshness: Freeze  # tikv/pd " +
		"#7351\r\nhonesty: Kill\r\nhonesty: Kill\r\n"))
	require.NoError(t, err)
	s := summaryOf(t, failedLine(1, "freshness", Explained{Check: "freshness", Kind: "Freeze"}),
		failedLine(2, "leaks", Explained{Check: "leaks", Kind: "Kill"}), failedLine(3, "leaks"))
	require.Empty(t, s.Failures[0].Status)
	require.Nil(t, s.Gone)
	s.Compare(known)
	require.Equal(t, []string{"leaks: Kill"}, s.New())
	require.Equal(t, []Status{Known, New}, []Status{s.Failures[0].Status, s.Failures[1].Status})
	require.Equal(t, []string{"honesty: Kill"}, s.Gone)
	var text, markdown bytes.Buffer
	s.Print(&text)
	require.Contains(t, text.String(), "new: leaks\n  Seen in 2 runs. With seed 2:\n  Evidence: evidence 2\n  again: try 2\n")
	require.Contains(t, text.String(), "known: freshness\n  Seen in 1 run. With seed 1:\n")
	require.Contains(t, text.String(), "Not seen in 3 runs, although known:\n  honesty: Kill\n")
	s.Markdown(&markdown)
	require.Contains(t, markdown.String(), "Evidence: evidence 2\n\n    try 2\n")
	require.Contains(t, markdown.String(), "Not seen in 3 runs, although known:\n\n    honesty: Kill\n")
}

func TestSummaryMarkdownEscapesEvidence(t *testing.T) {
	l := failedLine(1, "freshness")
	l.Failed[0].Evidence = "<script> *x* `y` [z](u) a_b & |"
	s := summaryOf(t, l, Line{Seed: 2, Outcome: record.Passed, Margins: []check.Margin{{Bound: "calm", Used: 0.25}}})
	s.Manager, s.Engine = "mine", "virtual"
	var text bytes.Buffer
	s.Markdown(&text)
	require.Contains(t, text.String(), "## Soak of mine on virtual\n")
	require.Contains(t, text.String(), `&lt;script&gt; \*x\* \`+"`y\\`"+` \[z\](u) a\_b &amp; |`)
	require.Contains(t, text.String(),
		"| bound | n | p50 | max |  |\n| --- | --- | --- | --- | --- |\n| calm | 1 | 25 % | 25 % | never approached |\n")
}

func TestVerdictComesLast(t *testing.T) {
	s := summaryOf(t, failedLine(1, "freshness"), Line{Seed: 2, Outcome: record.Passed, Margins: []check.Margin{{Bound: "calm"}}})

	var text, markdown bytes.Buffer
	s.Print(&text)
	s.Markdown(&markdown)

	const order = `(?s)evidence 1.*never approached.*1 passed, 1 failed, 0 not judged; 1 new problem, 0 known\.?\n$`
	require.Regexp(t, order, text.String())
	require.Regexp(t, order, markdown.String())
}

func TestUnjudgedRunsAreGroupedByCause(t *testing.T) {
	line := func(seed uint64, outcome record.Outcome, cause string) Line {
		return Line{Seed: seed, Outcome: outcome, Cause: cause, Again: fmt.Sprintf("try %d", seed)}
	}
	s := summaryOf(t, line(9, record.NotJudged, "it died\ngoroutine 1"), line(4, record.NotJudged, "it died\ngoroutine 7"),
		line(2, record.Skipped, "no such fault"))
	require.Equal(t, []Unjudged{{"it died", 2, 4, "try 4"}, {"no such fault", 1, 2, "try 2"}}, s.Unjudged)
	require.Equal(t, Outcomes{NotJudged: 2, Skipped: 1}, s.Outcomes)
}

// Result files of the first release must still be readable. In those files, "fresh" names the situations that a run reached for the first
// time, and "seen" has the numbers of those that it reached again.
func TestReadsFirstReleaseLines(t *testing.T) {
	const lines = `{"version":1,"seed":16,"island":0,"outcome":"passed","digest":"a","fresh":["HangDisk, fresh","hung, stale"]}
{"version":1,"seed":17,"island":1,"outcome":"passed","digest":"b","fresh":["hung, stale"]}
{"version":1,"seed":32,"island":0,"outcome":"passed","digest":"c","seen":[0,1]}
`
	y := newTally()
	_, torn, err := readLines(strings.NewReader(lines), linesFile, func(l Line) error { return y.add("here", l) })
	require.NoError(t, err)
	require.False(t, torn)
	s := y.summary()
	require.Equal(t, 2, s.Situations)
	require.Contains(t, s.Head(), "3 schedules in 0.0 virtual hours, 2 situations: 3 passed, 0 failed, 0 not judged")
}

func TestSkippedRunsAreCalledSkipped(t *testing.T) {
	var out bytes.Buffer
	s := summaryOf(t, Line{Seed: 24, Outcome: record.Skipped, Cause: "it made no such request"})
	s.Print(&out)
	require.Contains(t, s.Head(), "0 not judged, 1 skipped")
	require.Contains(t, out.String(), "skipped or not judged: 1 run, first with seed 24: it made no such request")
}

func TestDuplicateSeedsMustMatch(t *testing.T) {
	once := Line{
		Seed: 17, Outcome: record.Passed, Digest: "aa", Fresh: []string{"x"},
		Recoveries: []Recovery{{Fault: "Kill", Took: 1, Bound: 2}},
	}
	require.Equal(t, summaryOf(t, once), summaryOf(t, once, once))
	other := once
	other.Digest = "bb"
	y := newTally()
	require.NoError(t, y.add("shard-0", once))
	require.EqualError(t, y.add("shard-1", other),
		"seed 17 has two runs that differ: digest aa in shard-0, bb in shard-1; only a replay build is fully repeatable")
}

func TestMergeReportsMissingShards(t *testing.T) {
	shard := func(i int, last uint64) string {
		c := testConfig(t.TempDir())
		c.Last, c.Shard = last, Shard{i, 4}
		require.NoError(t, Run(t.Context(), c))
		return c.Dir
	}
	_, notes, err := Merge(shard(0, 40), shard(3, 40))
	require.NoError(t, err)
	require.Equal(t, []string{"shard 1/4 is missing", "shard 2/4 is missing"}, notes)
}

func TestLateRecoveryUsesWholeBound(t *testing.T) {
	s := Summary{Recoveries: []FaultRecovery{{Fault: "HangApply", N: 1, Late: 1, Bound: 1000}}}
	require.Contains(t, s.recoveryTable().Rows[0], ">100 %")
}

// A summary drops the details of runs that no output shows. Which runs those are must not depend on the order of the lines.
func TestFirstFailuresKeepTheirDetails(t *testing.T) {
	const total = 3 * detailedRuns
	all := newTally()
	for _, i := range rand.New(rand.NewPCG(1, 0)).Perm(total) {
		l := failedLine(uint64(i), "freshness")
		l.Failed[0].Evidence, l.Again = fmt.Sprint("evidence ", i), fmt.Sprint("again ", i)
		require.NoError(t, all.add("night", l))
	}
	s := all.summary()
	require.Equal(t, total, s.Failures[0].Count)

	kept := map[string]bool{}
	for i, r := range s.Results() {
		require.EqualValues(t, i, r.Seed)
		kept[r.Again] = true
		if i < detailedRuns {
			require.Equal(t, fmt.Sprint("evidence ", i), r.Verdicts[0].Evidence)
			require.Equal(t, fmt.Sprint("again ", i), r.Again)
		}
	}
	require.Less(t, len(kept), total)
}
