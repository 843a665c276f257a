package junit

import (
	"bytes"
	"encoding/xml"
	"errors"
	"io"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/harness/internal/judge/diagnosis"
	"github.com/stormwatch/stormwatch/harness/record"
	"github.com/stormwatch/stormwatch/harness/report"
	"github.com/stormwatch/stormwatch/internal/testutil"
)

// schema lists the attributes, required attributes and children that Jenkins's schema (junit-10.xsd) allows for each XML element. It leaves
// out the extensions of Maven and Ant.
var schema = map[string]struct{ attributes, required, children []string }{
	"": {children: []string{"testsuites"}},
	"testsuites": {
		// Jenkins's schema lacks the attribute "skipped" on this element.
		attributes: []string{"name", "time", "tests", "failures", "disabled", "errors"},
		children:   []string{"testsuite"},
	},
	"testsuite": {
		attributes: []string{
			"name", "tests", "failures", "errors", "time", "disabled", "skipped", "timestamp", "hostname", "id", "package",
			"file", "log", "url",
		},
		required: []string{"name", "tests", "failures", "errors"},
		children: []string{"properties", "testcase", "system-out", "system-err"},
	},
	"testcase": {
		attributes: []string{"name", "assertions", "time", "classname", "status", "class", "file", "line", "log", "group", "url"},
		required:   []string{"name", "classname"},
		children:   []string{"skipped", "error", "failure", "system-out", "system-err"},
	},
	"failure": {attributes: []string{"type", "message"}, required: []string{"message"}},
	"error":   {attributes: []string{"type", "message"}, required: []string{"message"}},
	"skipped": {attributes: []string{"type", "message"}},
}

// requireValid requires that a JUnit document has only the elements and attributes that schema allows.
func requireValid(t *testing.T, document []byte) {
	t.Helper()
	in := xml.NewDecoder(bytes.NewReader(document))
	in.Strict = true
	path := []string{""}
	for {
		token, err := in.Token()
		if errors.Is(err, io.EOF) {
			return
		}
		require.NoError(t, err)
		parent := path[len(path)-1]
		switch e := token.(type) {
		case xml.StartElement:
			require.Contains(t, schema[parent].children, e.Name.Local, "in %q", parent)
			allowed := schema[e.Name.Local]
			var have []string
			for _, a := range e.Attr {
				require.Contains(t, allowed.attributes, a.Name.Local, e.Name.Local)
				have = append(have, a.Name.Local)
				switch a.Name.Local {
				case "tests", "failures", "errors", "skipped":
					_, err = strconv.ParseUint(a.Value, 10, 32)
				case "time":
					require.Regexp(t, `^\d+\.\d{3}$`, a.Value)
				}
				require.NoError(t, err)
			}
			for _, name := range allowed.required {
				require.Contains(t, have, name, e.Name.Local)
			}
			path = append(path, e.Name.Local)
		case xml.EndElement:
			path = path[:len(path)-1]
		case xml.CharData:
			if slices.Contains([]string{"testsuites", "testsuite", "testcase"}, parent) {
				require.Empty(t, bytes.TrimSpace(e), "text in %s", parent)
			}
		}
	}
}

func write(t *testing.T, runs ...report.Run) string {
	t.Helper()
	var r Report
	for _, run := range runs {
		r.Add(run)
	}
	var b bytes.Buffer
	require.NoError(t, r.Write(&b))
	requireValid(t, b.Bytes())
	return b.String()
}

// runs returns five runs of two managers: one that passed, one that failed, a failed schedule, one that was skipped, and one that was not
// judged.
func runs() []report.Run {
	run := report.Run{Scenario: "hung-leader", Engine: "virtual", Manager: "mine", Seed: 3, Outcome: record.Passed, Wall: 1234.5678}
	failed := run
	failed.Seed, failed.Outcome, failed.Again, failed.Wall = 4, record.Failed, "stormwatch run hung-leader --seed 4", 1000
	failed.Verdicts = []record.Verdict{
		{Check: "gentleness", Outcome: record.Passed},
		{Check: "freshness", Outcome: record.Failed, Evidence: "alpha was stale <for 5s> & more\nthe view showed \x00"},
		{Check: "leaks", Outcome: record.Failed, Evidence: "a goroutine"},
	}
	scheduled := failed
	scheduled.Verdicts, scheduled.Schedule = failed.Verdicts[:2], "5s for 30s HangDisk(alpha/leader)\n"
	scheduled.Scenario = "schedule"
	skipped := run
	skipped.Scenario, skipped.Outcome, skipped.Cause = "owner-frozen", record.Skipped, "the workload has nothing to own"
	unjudged := run
	unjudged.Manager, unjudged.Outcome, unjudged.Cause, unjudged.Again = "other", record.NotJudged, "the disk is full\nwrite: no space",
		"stormwatch run"
	return []report.Run{run, failed, scheduled, skipped, unjudged}
}

func TestJUnitSuitePerManagerCasePerRun(t *testing.T) {
	require.Equal(t, `<?xml version="1.0" encoding="UTF-8"?>
<testsuites name="stormwatch" tests="5" failures="2" errors="1" time="5.704">
  <testsuite name="mine on virtual" tests="4" failures="2" errors="0" skipped="1" time="4.469">
    <testcase classname="stormwatch.virtual.mine" name="hung-leader, seed 3" time="1.235"></testcase>
    <testcase classname="stormwatch.virtual.mine" name="hung-leader, seed 4" time="1.000">
      <failure message="freshness: alpha was stale &lt;for 5s&gt; &amp; more (and 1 more)" type="freshness">`+
		"freshness: alpha was stale &lt;for 5s&gt; &amp; more&#xA;the view showed \uFFFD&#xA;leaks: a goroutine&#xA;again: "+
		"stormwatch run hung-leader --seed 4"+
		`</failure>
    </testcase>
    <testcase classname="stormwatch.virtual.mine" name="schedule, seed 4" time="1.000">
      <failure message="freshness: alpha was stale &lt;for 5s&gt; &amp; more" type="freshness">`+
		"freshness: alpha was stale &lt;for 5s&gt; &amp; more&#xA;the view showed \uFFFD"+
		"&#xA;again: stormwatch run hung-leader --seed 4&#xA;&#xA;5s for 30s HangDisk(alpha/leader)"+
		`</failure>
    </testcase>
    <testcase classname="stormwatch.virtual.mine" name="owner-frozen, seed 3" time="1.235">
      <skipped message="the workload has nothing to own"></skipped>
    </testcase>
  </testsuite>
  <testsuite name="other on virtual" tests="1" failures="0" errors="1" skipped="0" time="1.235">
    <testcase classname="stormwatch.virtual.other" name="hung-leader, seed 3" time="1.235">
      <error message="the disk is full" type="not judged">the disk is full&#xA;write: no space&#xA;again: stormwatch run</error>
    </testcase>
  </testsuite>
</testsuites>
`, write(t, runs()...))
}

func TestDuplicateCaseNamesAreNumbered(t *testing.T) {
	text := write(t, runs()[2], runs()[2], runs()[1])
	for _, name := range []string{"schedule, seed 4", "schedule, seed 4 (2)", "hung-leader, seed 4"} {
		require.Contains(t, text, `name="`+name+`"`)
	}
}

func TestRepeatedCaseKeepsItsName(t *testing.T) {
	text := write(t, report.Run{Scenario: "leader-isolated", Seed: 4, Runs: 3, Outcome: record.Failed})
	require.Contains(t, text, `name="leader-isolated, seed 2"`)
	require.Regexp(t, `<system-out>.*Seed 4 failed, the last of 3 runs`, text)
}

func TestEmptyJUnitReportIsValid(t *testing.T) {
	require.Contains(t, write(t), `<testsuites name="stormwatch" tests="0"`)
}

func TestClassNameReplacesDots(t *testing.T) {
	require.Contains(t, write(t, report.Run{Manager: "v1.2", Engine: "embedded", Outcome: record.Passed}),
		`classname="stormwatch.embedded.v1_2"`)
}

func TestJUnitReturnsWriterError(t *testing.T) {
	var r Report
	for _, run := range runs() {
		r.Add(run)
	}
	for room := range 3 {
		require.ErrorContains(t, r.Write(&testutil.FullDisk{Room: 50 * room}), "write the runs as JUnit XML: disk full")
	}
}

func TestExternalCaseNamesAreStable(t *testing.T) {
	night := func(date string) string {
		hour := report.Run{Engine: "external", Manager: "standard input", Workload: "attended", Outcome: record.Passed}
		hour.Scenario = "since " + date + " 02:55:00"
		next := hour
		next.Scenario = "since " + date + " 03:55:00"
		return write(t, hour, next)
	}
	require.Equal(t, night("2026-12-21"), night("2026-12-22"))
	require.Contains(t, night("2026-12-21"), `name="attended (2)"`)
}

func TestDiagnosisIsTheMessage(t *testing.T) {
	run := runs()[1]
	run.Verdicts[1].Diagnosis, run.Verdicts[1].Symptom = "compacted-revision", "It stayed.\nIt printed: \"]]><x>"
	var got struct {
		Failure outcome `xml:"testsuite>testcase>failure"`
	}
	require.NoError(t, xml.Unmarshal([]byte(write(t, run)), &got))
	d, _ := diagnosis.Find("compacted-revision")
	require.Equal(t, "freshness", got.Failure.Type)
	require.Equal(t, d.String()+`. It stayed. It printed: "]]><x> Fix: `+d.Advice()+" (and 1 more)", got.Failure.Message)
	head, _, _ := strings.Cut(got.Failure.Text, "freshness: alpha was stale")
	require.Equal(t, d.String()+"\n  It stayed.\n  It printed: \"]]><x>\n  Fix: "+d.Advice()+"\n", head)
}
