package page

import (
	"bytes"
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"github.com/stormwatch/stormwatch/harness/internal/report/lanes"
	"github.com/stormwatch/stormwatch/harness/record"
	"github.com/stormwatch/stormwatch/harness/report"
	"github.com/stormwatch/stormwatch/internal/batch"
)

// details is the data that the page's script displays when the reader opens a run.
type details struct {
	Title    string           `json:"title"`
	Problems []problem        `json:"problems"`
	Sentence string           `json:"sentence"`
	SVG      string           `json:"svg,omitempty"`
	Words    []string         `json:"words"`
	Verdicts []record.Verdict `json:"verdicts"`
	Cause    string           `json:"cause,omitempty"`
	Again    string           `json:"again,omitempty"`
	Schedule string           `json:"schedule,omitempty"`
	Log      [][4]any         `json:"log"` // the transcript: the instant in milliseconds, the cluster, the member, the text
	Outcome  string           `json:"outcome"`
	Job      bool             `json:"job,omitempty"`
	Trials   []details        `json:"trials,omitempty"`
}

// dataOf returns the details of all runs as JSON that is safe to embed in a script element.
func dataOf(runs []report.Run, live bool) (string, error) {
	list := make([]details, len(runs))
	for i, r := range runs {
		d, err := detailsOf(r, id(i), live)
		if err != nil {
			return "", err
		}
		list[i] = d
	}
	var b bytes.Buffer
	e := json.NewEncoder(&b)
	e.SetEscapeHTML(false) // escaping every < and > in the SVG would bloat the page
	if err := e.Encode(list); err != nil {
		return "", err
	}
	// Nothing in the data may end the script element, or begin a comment in it.
	return strings.NewReplacer("</", `<\/`, "<!", `\u003c!`).Replace(strings.TrimSpace(b.String())), nil
}

// The timeline of a run in progress holds the last liveHistory milliseconds, and initially shows the last liveWindow.
const (
	liveHistory = 30 * 60_000
	liveWindow  = 60_000
)

// firstFailedTrial returns the index of the trial with a run's first failure, or -1.
func firstFailedTrial(r report.Run) int {
	failed := failures(r)
	if len(failed) == 0 {
		return -1
	}

	return slices.IndexFunc(r.Trials, func(trial report.Run) bool { return trial.Schedule == failed[0].Trial })
}

// sortedTrials returns the trials of a run, the worst first.
func sortedTrials(r report.Run) []report.Run {
	r.Trials = slices.Concat(groupByCause(r.Trials)...)
	if i := firstFailedTrial(r); i >= 0 {
		moveToTop(r.Trials, i)
	}

	return r.Trials
}

func detailsOf(r report.Run, id string, live bool) (details, error) {
	d := details{
		Title: lanes.Title(r), Sentence: lanes.Sentence(r), Words: lanes.Words(r), Verdicts: r.Verdicts,
		Problems: problemsOf(&r), Again: r.Again, Schedule: r.Schedule, Log: [][4]any{}, Outcome: outcomeText(r), Job: r.Job,
	}
	reruns := batch.SeedSummary{Outcome: r.Outcome, Seed: r.Seed, Runs: r.Runs, LaterRuns: r.LaterRuns}
	if note := reruns.Note(); note != "" {
		d.Sentence += " " + note
	}
	o := lanes.Options{ID: id}
	if from, to, ok := lanes.Focus(r); ok {
		o.From, o.To = from, to
	}
	if live {
		o.Begin, o.From, o.To = max(0, r.Record.End-liveHistory), max(0, r.Record.End-liveWindow), r.Record.End
	}
	if d.Verdicts == nil {
		d.Verdicts = []record.Verdict{}
	}
	if d.Words == nil {
		d.Words = []string{}
	}
	if r.Inevitable != nil {
		d.Cause = r.Inevitable.Text
	}

	for i, trial := range sortedTrials(r) {
		one, err := detailsOf(trial, fmt.Sprintf("%s-trial-%d", id, i+1), false)
		if err != nil {
			return details{}, err
		}
		if trial.Outcome == record.Passed && !r.Job {
			one.Sentence = "The client got back to what it had without a fault."
		}
		d.Trials = append(d.Trials, one)
	}
	if r.Job {
		d.Words = []string{}
		return d, nil
	}
	// If a trial failed, the run's record is that trial's. The timeline then appears under the trial, and is not repeated here.
	if r.Record == nil || firstFailedTrial(r) >= 0 {
		return d, nil
	}

	for _, e := range r.Record.Transcript {
		d.Log = append(d.Log, [4]any{e.At, e.Cluster, e.Member, e.Text})
	}
	var svg strings.Builder
	if err := lanes.Draw(&svg, r, o); err != nil {
		return details{}, err
	}
	d.SVG = svg.String()
	return d, nil
}
