package lanes_test

import (
	"bytes"
	"encoding/xml"
	"errors"
	"io"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/harness/internal/model/rule"
	"github.com/stormwatch/stormwatch/harness/internal/report/lanes"
	"github.com/stormwatch/stormwatch/harness/internal/report/lanes/sample"
	"github.com/stormwatch/stormwatch/harness/record"
	"github.com/stormwatch/stormwatch/harness/report"
)

func render(t *testing.T, r report.Run, o lanes.Options) string {
	t.Helper()
	var b bytes.Buffer
	require.NoError(t, lanes.Draw(&b, r, o))
	return b.String()
}

// tips returns the tooltips of a picture, in the order in which their elements are drawn.
func tips(picture string) (list []string) {
	for _, found := range regexp.MustCompile(`data-tip="([^"]*)"`).FindAllStringSubmatch(picture, -1) {
		list = append(list, found[1])
	}
	return list
}

// position returns the number that the first group of a regular expression matches in a picture.
func position(t *testing.T, picture, expression string) int {
	t.Helper()
	found := regexp.MustCompile(expression).FindStringSubmatch(picture)
	require.NotNil(t, found, expression)
	n, err := strconv.Atoi(found[1])
	require.NoError(t, err)
	return n
}

// requireWellFormed requires that a picture is well-formed XML, and that it defines every fill pattern that it refers to.
func requireWellFormed(t *testing.T, picture string) {
	t.Helper()
	d := xml.NewDecoder(strings.NewReader(picture))
	for {
		_, err := d.Token()
		if errors.Is(err, io.EOF) {
			break
		}
		require.NoError(t, err)
	}
	for _, found := range regexp.MustCompile(`url\(#([^)]*)\)`).FindAllStringSubmatch(picture, -1) {
		require.Contains(t, picture, `id="`+found[1]+`"`)
	}
}

func TestDrawMarksDeposedLeader(t *testing.T) {
	picture := render(t, sample.HungLeader(), lanes.Options{})
	requireWellFormed(t, picture)
	require.Contains(t, picture, `<rect class="role leads" x="1000" y="`)
	require.Regexp(t, `<rect class="role believes" fill="url\(#lanes-stale\)" x="3500" y="\d+" width="16500"`, picture)
	require.Contains(t, tips(picture), "m1 still believes it leads")
	require.Contains(t, tips(picture), "HangDisk(alpha/m1): m1 is hung")
	require.Contains(t, picture, ">hung, still believes it leads</text>")
}

func TestFaultIsDrawnOnTargetMembers(t *testing.T) {
	r := sample.HungLeader()
	f := &r.Record.Faults[0]
	f.Text, f.Word, f.Members = "Isolate(alpha/m1)", "cut off", []string{"m1", "m2", "m3"}
	picture := tips(render(t, r, lanes.Options{}))
	require.Contains(t, picture, "Isolate(alpha/m1): m1 is cut off")
	require.NotContains(t, picture, "Isolate(alpha/m1): m2 is cut off")
	f.Text, f.Word, f.On = "LoseQuorum(alpha)", "down", f.Members
	require.Contains(t, tips(render(t, r, lanes.Options{})), "LoseQuorum(alpha): m2 is down")
}

func TestPartitionIsDrawnOnItsSmallerSide(t *testing.T) {
	r := sample.HungLeader()
	f := &r.Record.Faults[0]
	f.Text, f.Word, f.On, f.Against = "Partition", "cut off", []string{"m1", "m3", "m2"}, []string{"m1", "m3"}
	picture := render(t, r, lanes.Options{})
	require.Contains(t, tips(picture), "Partition: m2 is cut off")
	require.Equal(t, 1, strings.Count(picture, "is cut off"))
}

func TestPartialPartitionNamesTheOtherSide(t *testing.T) {
	r := sample.HungLeader()
	f := &r.Record.Faults[0]
	f.Text, f.Word, f.On, f.Against = "Partition", "cut off", []string{"m1", "m2"}, []string{"m2"}
	require.Subset(t, tips(render(t, r, lanes.Options{})), []string{"Partition: m1 is cut off from m2", "Partition: m2 is cut off from m1"})
}

func TestRepeatedFailureIsMarkedButNotFocused(t *testing.T) {
	r := sample.HungLeader()
	_, want, _ := lanes.Focus(r)
	r.Record.Violations = append(r.Record.Violations, report.Violation{At: 50_000, Cluster: "alpha", Check: "freshness", Repeat: true})
	require.Contains(t, render(t, r, lanes.Options{}), ">✗ freshness 50.00s</text>")
	_, to, _ := lanes.Focus(r)
	require.Equal(t, want, to)
}

func TestStuckViewIsRedOnlyIfACheckFailed(t *testing.T) {
	r := sample.HungLeader()
	require.Contains(t, render(t, r, lanes.Options{}), `<rect class="still"`)
	r.Record.Periods = nil
	picture := render(t, r, lanes.Options{})
	require.NotContains(t, picture, `<rect class="still"`)
	require.Contains(t, picture, `<rect class="tolerated"`)
}

func TestNarrowPictureKeepsTheStartOfALabel(t *testing.T) {
	r := sample.HungLeader()
	r.Record.Violations = append(r.Record.Violations, report.Violation{At: sample.Deadline, Cluster: "alpha", Check: "honesty"})
	picture := render(t, r, lanes.Options{Width: 390, To: 2 * sample.Deadline})
	require.Regexp(t, `<text class="mark violation" data-t="15350" x="136" y="\d+">✗ freshness, honesty`, picture)
}

func TestStalenessMarkFollowsVerdict(t *testing.T) {
	r := sample.HungLeader()
	picture := render(t, r, lanes.Options{})
	require.Contains(t, picture, `<path class="over" d="M15350 `)
	require.Contains(t, picture, ">✗ freshness 15.35s</text>")
	r.Record.Periods = nil
	require.NotContains(t, render(t, r, lanes.Options{}), `class="over"`, "whatever the limits are")
}

func TestOverlappingMarkLabelIsHidden(t *testing.T) {
	r := sample.HungLeader()
	r.Record.Violations = append(r.Record.Violations, report.Violation{At: sample.Deadline + 500, Cluster: "alpha", Check: "honesty"})
	hidden := ` visibility="hidden">✗ honesty 15.85s</text>`
	require.Contains(t, render(t, r, lanes.Options{}), hidden)
	zoomed := render(t, r, lanes.Options{From: sample.Deadline - 1000, To: sample.Deadline + 2000})
	require.NotContains(t, zoomed, hidden)
	require.Contains(t, zoomed, ">✗ honesty 15.85s</text>")
}

func TestMovedWatchShowsMemberAndReason(t *testing.T) {
	picture := render(t, sample.Recovers(), lanes.Options{})
	require.Contains(t, tips(picture), "watch of /services/ on m2: m1 fell behind")
	require.Contains(t, picture, `data-long="on m2 · m1 fell behind"`)
	require.Contains(t, tips(picture), "the watch is on a member that is hung")
}

func TestStuckMarkRequiresStaleView(t *testing.T) {
	require.Contains(t, tips(render(t, sample.HungLeader(), lanes.Options{})), "the view was stuck for 16.5s")
	quiet := sample.HungLeader()
	for i := range quiet.Record.Staleness {
		quiet.Record.Staleness[i].Points = [][2]float64{{sample.Start, 0}, {sample.End, 0}}
	}
	require.NotContains(t, render(t, quiet, lanes.Options{}), "stuck for")
}

func TestDrawMarksFailureCause(t *testing.T) {
	r := sample.HungLeader()
	r.Inevitable = &report.Inevitable{At: 2600, Text: "after this it fails"}
	require.Contains(t, render(t, r, lanes.Options{}), `<path class="mark cause" d="M2600 `)
}

func TestOnlyStandalonePictureEmbedsStyle(t *testing.T) {
	alone := render(t, sample.HungLeader(), lanes.Options{Standalone: true})
	requireWellFormed(t, alone)
	require.Contains(t, alone, "<style>")
	require.NotContains(t, render(t, sample.HungLeader(), lanes.Options{}), "<style>")
	require.NotContains(t, alone, " style=", "a strict policy forbids it")
	require.Contains(t, alone, ".on.believes, .on.hurting{font-weight:600}")
	require.NotContains(t, alone, ".wrongly", "no client claims anything")
	require.NotContains(t, alone, "data-", "there is no script to read it")
}

func TestPictureIsDeterministic(t *testing.T) {
	require.Equal(t, render(t, sample.HungLeader(), lanes.Options{}), render(t, sample.HungLeader(), lanes.Options{}))
}

func TestDrawEscapesText(t *testing.T) {
	r := sample.HungLeader()
	r.Record.Clusters[1].Members[0] = `m1"><script>`
	r.Record.Watches[0].Why = `<&">`
	r.Scenario = "</title>"
	requireWellFormed(t, render(t, r, lanes.Options{}))
}

func TestDrawFoldsQuietClusters(t *testing.T) {
	r := sample.HungLeader()
	for _, name := range []string{"c", "d", "e"} {
		r.Record.Clusters = append(r.Record.Clusters, report.Cluster{Name: name, Members: []string{"m1"}})
	}
	picture := render(t, r, lanes.Options{})
	require.Equal(t, 3, strings.Count(picture, `<text class="name" x="128" y="`)-strings.Count(picture,
		">manager says<")-strings.Count(picture, ">committed ▲<")-
		strings.Count(picture, ">seen ▼<")-strings.Count(picture, ">staleness<"), "the members of alpha alone")
	require.Less(t, strings.Index(picture, ">alpha<"), strings.Index(picture, ">beta<"), "the cluster that was hurt comes first")
}

func TestDrawHandlesMissingRecord(t *testing.T) {
	requireWellFormed(t, render(t, report.Run{Scenario: "s"}, lanes.Options{}))
	_, _, ok := lanes.Focus(report.Run{})
	require.False(t, ok)
}

func TestFocusCoversFaultAndViolation(t *testing.T) {
	from, to, ok := lanes.Focus(sample.HungLeader())
	require.True(t, ok)
	require.Less(t, from, float64(sample.Hangs))
	require.Greater(t, to, float64(sample.Heals))
	require.Less(t, to, float64(sample.End))
}

func TestSentenceDescribesImpact(t *testing.T) {
	require.Equal(t, "For 16.5 seconds the program showed old data while claiming to be up to date.", lanes.Sentence(sample.HungLeader()))
	require.Equal(t, "For 4 seconds lock backup was claimed without its key.", lanes.Sentence(sample.TwoOwners()))
	require.Equal(t, "All is well: the program showed old data for at most 1.5 seconds, which is within the limit.",
		lanes.Sentence(sample.Recovers()))
	other := sample.HungLeader()
	other.Verdicts[0] = record.Verdict{Check: "leaks", Outcome: record.Failed, Evidence: "3 goroutines are left\nmain.go:7"}
	require.Equal(t, "The check “leaks” failed: 3 goroutines are left.", lanes.Sentence(other))
	owner := sample.TwoOwners()
	owner.Outcome, owner.Verdicts, owner.Record.Commits = record.Passed, nil, nil
	require.Equal(t, "All is well: lock backup had one owner at a time.", lanes.Sentence(owner))
	owner.Record.Claims[0].To = sample.RivalOwns - 8000
	require.Equal(t, "All is well: lock backup had one owner at a time, with gaps of at most 8 seconds.", lanes.Sentence(owner))
	vacant := sample.TwoOwners()
	vacant.Verdicts = []record.Verdict{{
		Check: "one owner", Outcome: record.Failed, Cluster: "alpha", Finding: "without an owner",
		Evidence: "alpha: no client owned lock backup for 45s",
	}}
	vacant.Record.Periods = append(vacant.Record.Periods, report.ViolationPeriod{
		Cluster: "alpha", Lock: "lock backup", From: 52_000, To: 58_000,
	})
	require.Equal(t, "No client owned lock backup for 6 seconds longer than allowed.", lanes.Sentence(vacant),
		"and not that it was claimed wrongly for 4 seconds")
	other.Record.Staleness[1].Points[2][1], other.Verdicts, other.Outcome = 18*60_000, nil, ""
	require.Equal(t, "So far the program's data has been at most 18 minutes old.", lanes.Sentence(other), "it has no verdict yet")
	require.Equal(t, "Not judged: disk full.", lanes.Sentence(report.Run{Outcome: "not judged", Cause: "disk full."}))
}

func TestExternalSentenceStartsWithObservedFaults(t *testing.T) {
	const advice = "To find out, disturb each member in turn, as deploy/README.md#game-days shows."
	run := report.Run{Engine: "external", Outcome: record.Passed, MaxStaleness: 1500}
	for _, test := range []struct{ rule, tried, wantText string }{
		{
			rule.SomeMembers, "m2 was silent for 24s",
			"m2 was silent for 24s. The programs passed: either they cope with that, or they were connected to other members. " + advice,
		},
		{
			rule.NoMember, "no member was silent or behind for more than 2s",
			"No member was silent or behind for more than 2s, so this does not show how the programs cope with a fault. " + advice,
		},
		{rule.AllAtOnce, "no member answered for 5m0s", "No member answered for 5m0s. The programs coped with that."},
		{
			rule.EachMember, "each member was in trouble: m1 was silent for 5s, m2 was silent for 6s",
			"Each member was in trouble: m1 was silent for 5s, m2 was silent for 6s. The programs coped with that.",
		},
	} {
		run.Verdicts = []record.Verdict{{Check: "load", Outcome: record.Passed, Rule: test.rule, Evidence: test.tried}}
		require.Equal(t, test.wantText+" The program showed old data for at most 1.5 seconds, which is within the limit.",
			lanes.Sentence(run))
	}
	failed := sample.HungLeader()
	failed.Engine = "external"
	failed.Verdicts = append(failed.Verdicts, record.Verdict{Check: "load", Outcome: record.Passed, Evidence: "m2 was silent for 24s"})
	require.Equal(t, "m2 was silent for 24s. For 16.5 seconds the program showed old data while claiming to be up to date.",
		lanes.Sentence(failed))
}

func TestWordsDescribeLanes(t *testing.T) {
	words := lanes.Words(sample.HungLeader())
	require.Contains(t, words,
		"alpha/m1: leads from 1.00s to 3.50s; still believes it leads from 3.50s to 20.00s; follows from 20.00s to 60.00s; "+
			"HangDisk(alpha/m1) from 2.00s to 20.00s.")
	require.Contains(t, words, "alpha: the view was at most 16.5s old, staler than allowed from 15.35s to 20.00s.")
	require.Contains(t, words, "beta: the view was at most 0ms old.")
}

func TestFailureLabelHasItsOwnRow(t *testing.T) {
	const lineHeight = 14
	picture := render(t, sample.HungLeader(), lanes.Options{})
	faults := position(t, picture, `<text class="note" x="\d+" y="(\d+)">HangDisk`)
	label := position(t, picture, `<text class="mark violation"[^>]* y="(\d+)"`)
	firstLane := position(t, picture, `<rect class="role [^>]* y="(\d+)"`)

	require.GreaterOrEqual(t, label, faults+lineHeight, "below the names of the faults")
	require.Less(t, label, firstLane)
}

func TestViewThatNeverCaughtUpHasItsFullAge(t *testing.T) {
	run := sample.HungLeader()
	for i := range run.Record.Staleness {
		run.Record.Staleness[i].Points = [][2]float64{{1000, 0}, {43_000, 42_000}}
	}
	require.Contains(t, lanes.Words(run), "beta: the view was at most 42s old.")
}

func TestSentenceClaimsNothingAboutUnreadData(t *testing.T) {
	run := sample.Recovers()
	run.Record.Commits = nil
	require.Equal(t, "All is well: no check failed.", lanes.Sentence(run))
	require.NotContains(t, strings.Join(lanes.Words(run), "\n"), "the view was")

	run.Outcome = ""
	require.Equal(t, "So far nothing that the program follows has been updated.", lanes.Sentence(run))
}
