// Package page writes the HTML report of a set of runs. The report is a single file that needs no network. Begin reading at [Write].
//
//	[]report.Run ──► their problems, and a table of all runs, sorted and filtered
//	             ├─► each run: its lanes (package lanes), its verdicts, how to run it again, its transcript
//	             └─► the text of each fix
//
// A content security policy allows only the page's own style sheet and script, by their hashes. The data of all runs is JSON in one script
// element, and a run's elements are built when the reader opens it, so a page of fifty runs loads quickly.
//
// The stormwatch command uses this package. Other programs and tests rarely need it.
package page

import (
	"cmp"
	"crypto/sha256"
	_ "embed"
	"encoding/base64"
	"fmt"
	"html/template"
	"io"
	"slices"

	"github.com/stormwatch/stormwatch/harness/internal/report/lanes"
	"github.com/stormwatch/stormwatch/harness/report"
)

var (
	//go:embed page.html
	pageHTML string
	//go:embed page.css
	pageCSS string
	//go:embed page.js
	pageJS string
)

var layout = template.Must(template.New("page").Parse(pageHTML))

// DefaultMost is how many runs a page shows by default.
const DefaultMost = 200

// Options say how a page is made. The zero value is ready to use.
type Options struct {
	// Verdict is the first line, which says whether the command passed, and why. Empty: there is no such line. Passed sets its colour.
	Verdict string
	Passed  bool
	// Faults, if not nil, names the faults of a run. The table then shows them in place of the run's scenario.
	Faults func(report.Run) string
	// Title is the heading. Empty: "Stormwatch", or the name of the run if there is only one.
	Title string
	// Summary follows the heading. Empty: a count of the runs and problems, or what happened in the only run.
	Summary string
	// Live is HTML to show above the runs, for a run in progress whose page a server renders on each request. Such a page refreshes itself
	// once a second. It submits each form in Live as JSON to the URL in the form's data-post attribute. Elements that may change need an
	// id. If Live is empty, the page is static and makes no requests.
	Live template.HTML
	// Most limits how many runs the page shows. Runs that failed or were not judged come first, and the page says what it omits. Zero: 200.
	Most int
}

// Write writes the HTML report of runs. The runs are grouped by what happened in them: first the new failures, worst first, then the known
// failures, and then the rest. The page begins with the diagnoses and, for a single run, a plain summary. It opens on the run of the first
// problem, and ends with the text of each fix. The same runs always give the same page. Write returns an error if writing to w fails, or if
// a run cannot be encoded as JSON.
func Write(w io.Writer, runs []report.Run, o Options) error {
	title, about := "Stormwatch", ""
	if len(runs) == 1 {
		title, about = lanes.Title(runs[0]), leadingComment(runs[0].Schedule)
	}
	o.Title = cmp.Or(o.Title, title)
	if o.Most <= 0 {
		o.Most = DefaultMost
	}
	problems, groups := problemsOf(withoutShrunk(runs)...), groupByCause(selectRuns(runs, o.Most))
	if len(problems) > 0 {
		problems[0].moveRunToTop(groups) // the browser shows the topmost run first
	}
	selected := slices.Concat(groups...)
	data, err := dataOf(selected, o.Live != "")
	if err != nil {
		return fmt.Errorf("write the page of %d runs: %w", len(runs), err)
	}
	style, script, connect := lanes.Style+pageCSS, lanes.Script+pageJS, "'none'"
	if o.Live != "" {
		connect = "'self'"
	}
	causes := table(groups, o.Faults)
	err = layout.Execute(w, struct {
		Options                             Options
		Columns                             map[string]bool
		Title, Policy, Summary, About, Left string
		Style, Live, Data, Script           template.HTML
		Problems                            []problem
		Fixes                               []fix
		Legend                              []lanes.Key
		Filters                             []filter
		Runs                                int
		Causes                              []causeGroup
	}{
		Options: o, Title: o.Title, Columns: filledColumns(causes),
		Policy: "default-src 'none'; base-uri 'none'; form-action 'none'; connect-src " + connect +
			"; style-src " + hash(style) + "; script-src " + hash(script),
		Problems: problems, Fixes: fixesOf(problems),
		Summary: cmp.Or(o.Summary, summary(runs)), About: about, Left: omittedNote(runs, selected), Live: o.Live,
		Style:  template.HTML("<style>" + style + "</style>"),
		Script: template.HTML("<script>" + script + "</script>"),
		Data:   template.HTML(`<script type="application/json" id="data">` + data + "</script>"),
		Legend: lanes.Legend(selected), Filters: filters(selected), Runs: len(selected), Causes: causes,
	})
	if err != nil {
		return fmt.Errorf("write the page of %d runs: %w", len(runs), err)
	}
	return nil
}

// hash returns the hash by which a content security policy allows an inline style or script with this content.
func hash(content string) string {
	sum := sha256.Sum256([]byte(content))
	return "'sha256-" + base64.StdEncoding.EncodeToString(sum[:]) + "'"
}
