package page_test

import (
	"html"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/harness/internal/judge/diagnosis"
	"github.com/stormwatch/stormwatch/harness/internal/report/lanes/sample"
	"github.com/stormwatch/stormwatch/harness/record"
	"github.com/stormwatch/stormwatch/harness/report"
	"github.com/stormwatch/stormwatch/harness/report/page"
)

const symptom = `It printed: </script><img src=x> & more`

// diagnosedRun returns a failed run with a diagnosis.
func diagnosedRun(scenario, name string, remedies ...string) report.Run {
	r := sample.HungLeader()
	r.Scenario, r.Verdicts[0].Diagnosis, r.Verdicts[0].Symptom = scenario, name, symptom
	r.Verdicts[0].Remedies = remedies
	return r
}

func header(t *testing.T, runs ...report.Run) string {
	t.Helper()
	_, text, _ := strings.Cut(render(t, runs, page.Options{}), "<header>")
	text, _, _ = strings.Cut(text, "</header>")
	return text
}

func TestPageHeaderStartsWithDiagnosis(t *testing.T) {
	d, _ := diagnosis.Find("stale-watch")
	above, _, _ := strings.Cut(header(t, diagnosedRun("a", d.Name)), `class="summary"`)
	require.Contains(t, above, "<h2>new: "+d.String()+"</h2></summary><p>"+html.EscapeString(symptom)+"</p><p><strong>Fix:</strong> "+d.Fix)
}

func TestIndexListsEachProblemOnce(t *testing.T) {
	leaky := diagnosedRun("b", "stale-watch")
	leaky.Verdicts = append(leaky.Verdicts, record.Verdict{Check: "leaks", Outcome: record.Failed, Evidence: "a goroutine\nits stack"})
	runs := []report.Run{diagnosedRun("a", "stale-watch"), leaky, diagnosedRun("c", "from-a-later-release")}
	require.Regexp(t, `new: from-a-later-release.*Seen in 1 run: c\n`+
		`new: stale-watch: .*Seen in 2 runs: a, b\n`+
		`new: leaks: a goroutine.*Seen in 1 run: b\n\n`, regexp.MustCompile(`<[^>]*>`).ReplaceAllString(header(t, runs...), ""))
	require.Contains(t, header(t, diagnosedRun("a", "stale-watch"), sample.Recovers()), "<h2>new: [naive] stale-watch: ")
}

func TestSavedRunsGiveTheSameProblems(t *testing.T) {
	runs := []report.Run{diagnosedRun("a", "stale-watch", diagnosis.HAProxy), diagnosedRun("b", "no-keepalive")}
	runs[1].Verdicts[0].Excess = time.Second
	var file strings.Builder
	for _, r := range runs {
		r.Format = report.Format
		require.NoError(t, report.Write(&file, r))
	}
	saved, err := report.Read(strings.NewReader(file.String()))
	require.NoError(t, err)
	require.Contains(t, header(t, saved...), "<h2>new: no-keepalive: ")
	require.Equal(t, header(t, runs...), header(t, saved...))
}

func TestPageHoldsEachFix(t *testing.T) {
	words := func(text string) string { return strings.Join(regexp.MustCompile(`\w+`).FindAllString(text, -1), " ") }
	for _, d := range diagnosis.All() {
		run := diagnosedRun("a", d.Name, diagnosis.HAProxy, "from-a-later-release")
		body, data, _ := strings.Cut(render(t, []report.Run{run}, page.Options{}), "<script")
		require.NotContains(t, body+data, "stormwatch explain", d.Name)
		_, fixes, _ := strings.Cut(body, `<section id="fixes">`)
		require.NotRegexp(t, "`|\n- |<p>[-#]", fixes, "%s has Markdown that is not rendered", d.Name)
		shown := words(html.UnescapeString(regexp.MustCompile(`<[^>]*>`).ReplaceAllString(fixes, " ")))
		require.Contains(t, shown, words(d.Explanation()), d.Name)
		for _, link := range regexp.MustCompile(`href="#?([^"=]*)"`).FindAllStringSubmatch(body, -1) {
			require.Contains(t, body, ` id="`+link[1]+`"`, "%s has a dead link", d.Name)
		}
	}
}

func TestPageIgnoresRemedyOfOlderRelease(t *testing.T) {
	old := diagnosedRun("half-open", "no-keepalive", "protect")
	html := render(t, []report.Run{old}, page.Options{})
	require.Contains(t, html, `id="fix-no-keepalive"`)
	require.NotRegexp(t, `fix-protect|fix-haproxy`, html)
}

func TestPageNamesOnlyRemediesThatHelp(t *testing.T) {
	hung := diagnosedRun("hung", "stale-watch", diagnosis.HAProxy)
	silent := diagnosedRun("silent", "stale-watch")

	require.Regexp(t, `Fix in the client.*HAProxy`, header(t, hung))
	sections := `(?s)id="fix-stale-watch".*id="fix-haproxy".*listen etcd`
	require.Regexp(t, sections, render(t, []report.Run{hung}, page.Options{}))
	require.NotContains(t, render(t, []report.Run{silent}, page.Options{}), "HAProxy")
	require.Regexp(t, `HAProxy.*That does not fix: silent<`, header(t, silent, hung))
}

func TestCardDescribesTheWorstRun(t *testing.T) {
	runs := []report.Run{diagnosedRun("a", "stale-watch"), diagnosedRun("b", "stale-watch")}
	runs[1].Verdicts[0].Excess, runs[1].Verdicts[0].Symptom = time.Second, "the worst"
	require.Regexp(t, `the worst.*>b</a>, <a [^>]*>a</a>`, header(t, runs...))
}

func TestTableShowsHowLongRunWaited(t *testing.T) {
	waited, older := sample.HungLeader(), sample.HungLeader()
	waited.Waited, older.Bound = 45_000, 12_000
	text := render(t, []report.Run{waited, older}, page.Options{})
	require.Contains(t, text, ">&gt;45.000s<")
	require.Contains(t, text, ">&gt;12.000s<", "without a record of the wait, the bound is the least that is known")
}

func TestKnownProblemsFollowTheNewOne(t *testing.T) {
	accepted := diagnosedRun("a", "stale-watch")
	accepted.Verdicts[0].Known = true
	leak := record.Verdict{Check: "leaks", Outcome: record.Failed, Evidence: "a goroutine"}
	leaky := report.Run{Scenario: "b", Manager: accepted.Manager, Outcome: record.Failed, Again: "run b", Verdicts: []record.Verdict{leak}}

	require.Regexp(t, `(?s)1 new problem, 1 known.*<h2>new: leaks.*>run b<.*<h2>known: stale-watch`, header(t, accepted, leaky))
	require.Contains(t, render(t, []report.Run{accepted, leaky}, page.Options{}), ">✗ known<")
	accepted.Record = nil
	full := append(slices.Repeat([]report.Run{accepted}, page.MaxRuns), leaky)
	require.Contains(t, render(t, full, page.Options{}), `<td><a href="#run=1">b<`)
}

func TestOneRunWithoutDiagnosisListsNoProblems(t *testing.T) {
	require.NotContains(t, header(t, sample.HungLeader()), "problems")
}

func TestPageLabelsSkippedRuns(t *testing.T) {
	skipped := report.Run{Scenario: "a", Outcome: record.Skipped, Cause: "it owns nothing"}
	text, _, _ := strings.Cut(render(t, []report.Run{skipped, sample.Recovers()}, page.Options{}), "<script>")
	for _, want := range []string{"0 not judged, 1 skipped.", "– skipped<", ">skipped: it owns", "Skipped: it owns"} {
		require.Contains(t, text, want)
	}
	require.NotContains(t, text, "not asked")
}

func TestEachManagerHasItsOwnProblems(t *testing.T) {
	cache, election := diagnosedRun("a", "stale-watch"), diagnosedRun("a", "stale-watch")
	cache.Manager = "cache"
	cache.Verdicts[0].Known = true
	election.Manager = "election"

	require.Regexp(t, `(?s)\[election\] stale-watch.*\[cache\] stale-watch`, header(t, cache, election))
	require.Equal(t, 1, strings.Count(render(t, []report.Run{cache, election}, page.Options{}), `id="fix-stale-watch"`))
}
