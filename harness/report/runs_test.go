package report

import (
	"bytes"
	"os"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/bound"
	"github.com/stormwatch/stormwatch/harness/internal/etcd/engine"
	"github.com/stormwatch/stormwatch/harness/internal/model/delivery"
	"github.com/stormwatch/stormwatch/harness/record"
)

// testResult returns the result of a failed ten-second run with a hung disk. The cluster alpha has one commit, at 2 s, which the view shows
// only at 5 s.
func testResult() *harness.Result {
	at := func(s float64) time.Duration { return time.Duration(s * float64(time.Second)) }
	subject := record.Subject{Kind: "thing", Name: "t"}
	rec := &record.Record{
		Run: &record.Run{
			Timing: bound.Production(), End: at(10),
			Clusters: []record.Cluster{{Name: "alpha", Members: []string{"m1", "m2"}, Gone: []string{"m2"}}},
			Commits:  []record.Commit{{Begun: at(1.9), At: at(2), Cluster: "alpha", Subject: subject, Value: "1", Revision: 7}},
			Leaders:  []record.Leader{{At: 0, Cluster: "alpha", Member: "m1", Term: 2}},
			Faults: []record.Fault{{
				Name: "HangDisk", Text: "HangDisk(alpha/m1)", Word: "hung", On: []string{"m1"}, Scope: record.ScopeOf("alpha", 0, "m1"),
				From: at(1.5), To: -1,
				Bound: record.FailoverBound{Name: "HungMember", Recovery: at(6), Lasting: at(0.2)},
			}, {Name: "Alarm", Text: "Alarm(alpha)", Word: "Alarm", Scope: record.Scope{Cluster: "alpha"}, From: at(3), To: at(4)}},
		},
		ManagerStart: 0, ManagerReady: at(1), ManagerClose: at(9), ManagerClosed: at(9.5),
		Tenures: []record.Tenure{{Cluster: "alpha", From: 0, To: -1}},
		Views:   []record.View{{At: at(5), Cluster: "alpha", Revision: 7, Changes: []record.Change{{Subject: subject, Value: "1"}}}},
		Watches: []record.Watch{
			{ID: 1, Cluster: "alpha", Member: "m1", Key: "/k", Opened: at(0.5), Closed: at(4)},
			{ID: 2, Cluster: "alpha", Member: "m2", Key: "/k", Opened: at(4.5), Closed: -1},
		},
		Errors: []record.ViewError{{At: at(4), Cluster: "alpha", Text: "watch is stale"}},
	}
	return &harness.Result{
		Scenario: "calm", Engine: "virtual", Manager: "mine", Workload: "services", Seed: 3, Outcome: record.Failed, Recovery: -1,
		Bound: at(8), Waited: at(8.5),
		Verdicts: []record.Verdict{{
			Check: "freshness", Outcome: record.Failed, Rule: "stale view", Evidence: "alpha: old", Cluster: "alpha", At: at(4.2),
			Violations: []record.Violation{{Cluster: "alpha", From: at(4.2), To: at(5)}},
		}},
		Again: "stormwatch run calm", Record: rec,
	}
}

func TestNewRunConvertsRecord(t *testing.T) {
	r := NewRun(testResult(), "cluster alpha 1\n")
	require.Equal(t, Format, r.Format)
	require.Equal(t, -1.0, r.Recovery, "it never came")
	require.Equal(t, 8000.0, r.Bound)
	require.Equal(t, 8500.0, r.Waited)
	rec := r.Record
	require.Equal(t, 10000.0, rec.End)
	require.Equal(t, []Fault{
		{"HangDisk(alpha/m1)", "alpha", []string{"m1"}, 1500, -1, 0, "HungMember", 6000, 200, "HangDisk", []string{"m1"}, "hung", 0, nil},
		{"Alarm(alpha)", "alpha", []string{"m1"}, 3000, 4000, 0, "T", 11950, 0, "Alarm", []string{"m1"}, "Alarm", 0, nil},
	}, rec.Faults, "a fault of a whole cluster touches all members that are in it")
	require.Equal(t, []Watch{{"alpha", "m1", "/k", 500, 4000, ""}, {"alpha", "m2", "/k", 4500, -1, "watch is stale"}}, rec.Watches)
	require.Equal(t, []Violation{{4200, "alpha", "freshness", false}}, rec.Violations)
	require.Equal(t, []ViolationPeriod{{Cluster: "alpha", Managers: []int{1}, From: 4200, To: 5000}}, rec.Periods)
	require.Equal(t, []Commit{{2000, "alpha", "thing t", "1", 7}}, rec.Commits)
	require.Equal(t, []View{{5000, "alpha", 7, []string{"thing t = 1"}}}, rec.Views)
	require.Len(t, rec.Staleness, 1)
	require.Contains(t, rec.Staleness[0].Points, [2]float64{5000, 3000}, "the update was three seconds old when it was shown")
	limits := rec.Staleness[0].Limits
	require.Equal(t, rec.Staleness[0].From, limits[0].From)
	require.Equal(t, rec.Staleness[0].To, limits[len(limits)-1].To)
	for i := range limits[1:] {
		require.Equal(t, limits[i].To, limits[i+1].From)
	}
	require.Equal(t, []Error{{4000, "alpha", "watch is stale", 0}}, rec.Errors)
	require.NotEmpty(t, rec.Transcript)
}

func TestEachMarkHasALineInTheTranscript(t *testing.T) {
	r := testResult()
	later := record.Violation{Cluster: "alpha", From: 7 * time.Second, To: 8 * time.Second}
	r.Verdicts[0].Violations = append(r.Verdicts[0].Violations, later)

	rec := NewRun(r, "").Record
	require.Equal(t, []Violation{{4200, "alpha", "freshness", false}, {7000, "alpha", "freshness", true}}, rec.Violations)
	for _, v := range rec.Violations {
		require.Contains(t, rec.Transcript, Entry{At: v.At, Cluster: "alpha", Text: "check freshness FAILS"})
	}
}

func TestOnlyTheRecordedTrialIsMarked(t *testing.T) {
	r := testResult()
	r.Trials = []*harness.Result{{}, {}}
	r.Verdicts = append(r.Verdicts, record.Verdict{Check: "leaks", Outcome: record.Failed, At: time.Second, Trial: "another"})
	require.Equal(t, NewRun(testResult(), "").Record, NewRun(r, "").Record)
}

func TestRequestsAreSavedOnceInTheTranscript(t *testing.T) {
	const s = time.Second
	r := testResult()
	r.Record.Deliveries = map[string]*delivery.Log{"alpha": {RequestsFullAt: 6 * s, Requests: []delivery.Request{
		{Method: "Range", Site: "shop.go:29", Count: 3, At: s, Last: 3 * s, Done: 3 * s},
		{Method: "Put", Count: 1, At: 4 * s, Last: 4 * s, Done: 5 * s, Failed: true},
		{Method: "Put", Count: 1, At: 5 * s, Last: 5 * s, Done: delivery.Never},
	}}}
	var file bytes.Buffer
	require.NoError(t, Write(&file, NewRun(r, "")))
	require.Equal(t, 1, strings.Count(file.String(), "shop.go:29"))
	runs, err := Read(&file)
	require.NoError(t, err)

	var saved []Requests
	for _, e := range runs[0].Record.Transcript {
		if e.Requests != (Requests{}) {
			saved = append(saved, e.Requests)
		}
	}
	require.Equal(t, []Requests{
		{1, RequestsNormal, 3, 3000, 3000},
		{1, RequestsFailed, 1, 4000, 5000},
		{1, RequestsWaited, 1, 5000, 10_000},
		{Manager: 1, Outcome: RequestsUnrecorded},
	}, saved)
}

func TestPartitionKeepsItsGroups(t *testing.T) {
	r := testResult()
	r.Record.Faults[0].On, r.Record.Faults[0].Against = []string{"m1"}, []string{"m2"}
	saved := NewRun(r, "").Record.Faults[0]
	require.Equal(t, [][]string{{"m1", "m2"}, {"m2"}}, [][]string{saved.On, saved.Against})
}

func TestListsAreNeverNull(t *testing.T) {
	r := testResult()
	r.Verdicts = nil
	r.Record = &record.Record{
		Run: &record.Run{
			Clusters: []record.Cluster{{Name: "alpha", Members: []string{"m1"}}},
			Faults:   []record.Fault{{Text: "stormwatch/beta/m1/wal-save", Scope: record.Scope{Cluster: "beta"}, To: -1}},
		},
		Tenures: []record.Tenure{{Cluster: "alpha", To: -1}}, Views: []record.View{{Cluster: "alpha"}},
	}
	var b bytes.Buffer
	require.NoError(t, Write(&b, NewRun(r, "")))
	require.NotContains(t, b.String(), "null")
}

func TestViolationsAreSortedByTime(t *testing.T) {
	r := testResult()
	r.Verdicts = append(r.Verdicts, record.Verdict{Check: "leaks", Outcome: record.Failed, At: time.Second},
		record.Verdict{Check: "load", Outcome: record.Failed})
	require.Equal(t, []Violation{{1000, "", "leaks", false}, {4200, "alpha", "freshness", false}}, NewRun(r, "").Record.Violations,
		"that of load has no instant")
}

func TestUnstartedRunHasNoRecord(t *testing.T) {
	r := harness.NotJudged(harness.Result{Scenario: "calm"}, engine.ErrNotServing)
	require.Nil(t, NewRun(r, "").Record)
}

func TestRunJSONRoundTrip(t *testing.T) {
	b := bytes.NewBufferString("\ufeff") // PowerShell adds a byte order mark to redirected output
	want := []Run{NewRun(testResult(), ""), NewRun(testResult(), "cluster alpha 1\n")}
	want[1].Inevitable = &Inevitable{4000, "from 4 s on"}
	for _, r := range want {
		require.NoError(t, Write(b, r))
	}
	got, err := Read(b)
	require.NoError(t, err)
	for i := range want {
		for j := range want[i].Verdicts {
			want[i].Verdicts[j].At, want[i].Verdicts[j].Violations = 0, nil // JSON stores these two fields only in the record
		}
	}
	require.Equal(t, want, got)
}

func TestReadReturnsRunsBeforeCorruptEntry(t *testing.T) {
	var b bytes.Buffer
	require.NoError(t, Write(&b, NewRun(testResult(), "")))
	good := b.String()
	for text, want := range map[string]string{
		good + good[:len(good)/2]: "run 2 is truncated: its writer was killed (unexpected EOF)",
		good + `{"scenario": "calm"}`: `run 2: it has no format, want "stormwatch.run/1": it may ` +
			`come from --json instead of --record`,
		good + `{"format": "stormwatch.run/2"}`: `run 2: its format is "stormwatch.run/2", but this program reads ` +
			`"stormwatch.run/1": it may come from a later version`,
		good + `{"format": "gherkin"}`: `run 2: its format is "gherkin", want "stormwatch.run/1"`,
		good + `<html>`:                "run 2 was not written by --record: invalid character '<' looking for beginning of value",
	} {
		runs, err := Read(strings.NewReader(text))
		require.EqualError(t, err, want)
		require.Len(t, runs, 1)
	}
}

// Anyone who reads recorded runs in another language has only file-formats.md and FORMATS.md to go by, so those pages must list every
// JSON field.
func TestEveryFieldIsDocumented(t *testing.T) {
	text, err := os.ReadFile("../../docs/reference/file-formats.md")
	require.NoError(t, err)
	rest, err := os.ReadFile("FORMATS.md")
	require.NoError(t, err)
	text = append(text, rest...)
	var named func(reflect.Type)
	named = func(of reflect.Type) {
		for of.Kind() == reflect.Pointer || of.Kind() == reflect.Slice {
			of = of.Elem()
		}
		if of.Kind() != reflect.Struct || of == reflect.TypeFor[time.Time]() {
			return
		}
		for i := range of.NumField() {
			name, _, _ := strings.Cut(of.Field(i).Tag.Get("json"), ",")
			if name == "-" {
				continue
			}
			if of.Field(i).Anonymous { // JSON inlines the fields of an embedded struct
				named(of.Field(i).Type)
				continue
			}
			require.NotEmpty(t, name, "%v.%s", of, of.Field(i).Name)
			require.Regexp(t, "(?m)^\\|[^|]*`"+name+"`[^|]*\\|", string(text), "%v.%s", of, of.Field(i).Name)
			if of.Field(i).Type != reflect.SliceOf(of) { // the trials of a Run are Runs too, so following them would never end
				named(of.Field(i).Type)
			}
		}
	}
	named(reflect.TypeFor[Run]())
	require.Contains(t, string(text), Format)
}

// A later release may add fields without changing the format's version, so Read must ignore fields that it does not know.
func TestReadIgnoresUnknownRunFields(t *testing.T) {
	runs, err := Read(strings.NewReader(`{"format": "` + Format + `", "scenario": "calm", "mood": "fine", "verdicts": []}`))
	require.NoError(t, err)
	require.Equal(t, "calm", runs[0].Scenario)
}

// The first two releases saved a fault's text, but not its kind or its target members. Read must derive those from the text.
func TestOldFaultIsParsedFromText(t *testing.T) {
	all := []string{"m1", "m2", "m3"}
	for text, want := range map[string]Fault{
		"HangDisk(alpha/m1)":                                 {Kind: "HangDisk", On: []string{"m1"}, Word: "hung"},
		"Partition([alpha/m2], [alpha/m1 alpha/m3])":         {Kind: "Partition", On: []string{"m2", "m1", "m3"}, Word: "cut off"},
		"Restart(alpha/m2)":                                  {Kind: "Restart", On: []string{"m2"}, Word: "Restart"},
		"LoseQuorum(alpha)":                                  {Kind: "LoseQuorum", On: all, Word: "down"},
		"GO_FAILPOINTS(stormwatch/alpha/m1/apply=return(5))": {Kind: "GO_FAILPOINTS", On: all, Word: "GO_FAILPOINTS"},
	} {
		runs, err := Read(strings.NewReader(`{"format": "` + Format + `", "record": {"faults": [{"text": "` + text +
			`", "cluster": "alpha", "members": ["m1", "m2", "m3"]}]}}`))
		require.NoError(t, err)
		want.Text, want.Cluster, want.Members = text, "alpha", all
		require.Equal(t, []Fault{want}, runs[0].Record.Faults)
	}
}

// The first three releases saved only when a violation began. Read must take its end from the time at which the view became fresh again.
func TestOldViolationEndsWhenViewIsFresh(t *testing.T) {
	stale := func(points string) string {
		return `"violations": [{"at_ms": 30, "cluster": "alpha", "oracle": "freshness"}, {"at_ms": 30, "oracle": "leaks"}],
			"staleness": [{"cluster": "beta", "to_ms": 90}, {"cluster": "alpha", "to_ms": 90, "points": ` + points + `}]`
	}
	runs, err := Read(strings.NewReader(`{"format": "` + Format + `", "record": {` +
		stale("[[0, 0], [10, 0], [50, 40], [50, 0], [90, 0]]") +
		`, "others": [{"manager": 2, ` + stale("[[0, 0], [10, 0], [90, 80]]") + `}]}}`))
	require.NoError(t, err)
	require.Equal(t, []ViolationPeriod{
		{Cluster: "alpha", Managers: []int{1}, From: 30, To: 50}, {Cluster: "alpha", Managers: []int{2}, From: 30, To: 90},
	}, runs[0].Record.Periods)
}
