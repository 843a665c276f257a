package page

import (
	"cmp"
	"encoding/json"
	"fmt"
	"html/template"
	"regexp"
	"slices"
	"strings"

	"github.com/stormwatch/stormwatch/harness/internal/model/rule"
	"github.com/stormwatch/stormwatch/harness/internal/report/lanes"
	"github.com/stormwatch/stormwatch/harness/record"
)

// details is what the page shows of an open run.
type details struct {
	*run
	Title, Sentence string
	Problems        []problem
	// Findings are the verdicts that need attention. Others are the remaining ones, which Counts counts.
	Findings, Others []record.Verdict
	Counts           string
	Notes            []string
	SVG              template.HTML
	Legend           []lanes.Key
	Words            []string
	IsLive           bool
	// Parts are the run's trials or its shrunk copies, and PartsTitle says which.
	Parts      []*run
	PartsTitle string
	// RestOfCause has the lines of the run's cause that Sentence leaves out.
	RestOfCause string
	// Parent is the run of which this one is a part, or nil.
	Parent *run
}

// dataOf returns a JSON object with the HTML of each run and of its parts, by their IDs. It is safe to embed in a script element.
func dataOf(runs []*run, live bool) (string, error) {
	all := map[string]string{}
	for _, r := range runs {
		if err := addDetails(all, r, nil, live); err != nil {
			return "", err
		}
	}
	var b strings.Builder
	e := json.NewEncoder(&b)
	e.SetEscapeHTML(false) // escaping every < and > would bloat the page
	if err := e.Encode(all); err != nil {
		return "", err
	}
	// Nothing in the data may end the script element, or begin a comment in it.
	return strings.NewReplacer("</s", `<\/s`, "</S", `<\/S`, "<!", `\u003c!`).Replace(strings.TrimSpace(b.String())), nil
}

// addDetails adds the HTML of a run and of its parts to all.
func addDetails(all map[string]string, r, parent *run, live bool) error {
	d := details{run: r, Parent: parent, IsLive: live, Title: lanes.Title(*r.Run), Sentence: r.sentence(), Problems: r.problems()}
	if parent != nil && r.Outcome == record.Passed && !r.Job {
		d.Sentence = "The client got back to what it had without a fault."
	}
	_, d.RestOfCause, _ = strings.Cut(strings.TrimSpace(r.Cause), "\n")
	d.sortVerdicts()
	if err := d.draw(); err != nil {
		return err
	}

	d.PartsTitle, d.Parts = r.parts()
	for i, part := range d.Parts {
		part.ID = fmt.Sprintf("%s-%d", r.ID, i+1)
		if err := addDetails(all, part, r, false); err != nil {
			return err
		}
	}
	var html strings.Builder
	err := layout.ExecuteTemplate(&html, "run", d)
	all[r.ID] = html.String()
	return err
}

// parts returns the run's trials with the worst first, or else its shrunk copies. It leaves out a copy that repeats an earlier one. It
// also leaves out a copy without a record, whose verdicts are those of the whole run.
func (r *run) parts() (title string, parts []*run) {
	for i := range r.Trials {
		parts = append(parts, &run{Run: &r.Trials[i]})
	}
	if len(parts) > 0 {
		return "Trials", slices.Concat(groupByCause(parts)...)
	}
	for _, c := range r.shrunk {
		isRepeat := slices.ContainsFunc(parts, func(earlier *run) bool { return earlier.Again == c.Again })
		if c.Record != nil && !isRepeat {
			parts = append(parts, &run{Run: c.Run})
		}
	}
	return "Shrunk schedules", parts
}

func (d *details) sortVerdicts() {
	counts := map[record.Outcome]int{}
	for _, v := range d.Verdicts {
		switch {
		case v.Rule == rule.Note: // it says what the trials have covered, and is no check
			d.Notes = append(d.Notes, v.Evidence)
		case len(v.Story) > 0: // the problem's card shows it
		case needsAttention(v.Outcome):
			d.Findings = append(d.Findings, v)
		default:
			d.Others = append(d.Others, v)
			counts[v.Outcome]++
		}
	}
	d.Counts = fmt.Sprintf("%d passed, %d skipped", counts[record.Passed], counts[record.Skipped])
}

// The timeline of a run in progress holds the last liveHistory milliseconds, and initially shows the last liveWindow.
const (
	liveHistory = 30 * 60_000
	liveWindow  = 60_000
)

// draw adds the timeline, if the run has one.
func (d *details) draw() error {
	if d.Job || d.Record == nil {
		return nil
	}
	o := lanes.Options{ID: "run-" + d.ID}
	if from, to, ok := lanes.Focus(*d.Run); ok {
		o.From, o.To = from, to
	}
	if end := d.Record.End; d.IsLive {
		o.Begin, o.From, o.To = max(0, end-liveHistory), max(0, end-liveWindow), end
	}
	var svg strings.Builder
	err := lanes.Draw(&svg, *d.Run, o)
	d.SVG = template.HTML(svg.String())
	d.Words = lanes.Words(*d.Run)
	d.Legend = lanes.Legend(*d.Run)
	return err
}

// fact matches a line of a verdict's evidence, with the indented lines that continue it.
var fact = regexp.MustCompile(`\S.*(?:\n+[ \t].*)*`)

func facts(evidence string) []string { return fact.FindAllString(evidence, -1) }

// mark returns the symbol that stands before an outcome, so that colour is not the only difference.
func mark(o record.Outcome) string {
	return cmp.Or(map[record.Outcome]string{record.Failed: "✗", record.Passed: "✓", record.Skipped: "–"}[o], "?")
}
