// Package page writes the HTML report of a set of runs. The report is a single file that needs no network. Begin reading at [Write].
//
//	[]report.Run ──► their problems, and a table of all runs
//	             ├─► each run: its lanes (package lanes), its transcript, its verdicts, and how to run it again
//	             └─► the text of each fix
//
// A content security policy allows only the page's own style sheet and script, by their hashes. The HTML of each run is a JSON string in
// one script element, and the browser parses it only when the reader opens that run, so a page of many runs loads quickly.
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
	"strconv"

	"github.com/stormwatch/stormwatch/harness/internal/judge/rank"
	"github.com/stormwatch/stormwatch/harness/internal/report/lanes"
	"github.com/stormwatch/stormwatch/harness/report"
	"github.com/stormwatch/stormwatch/internal/format"
)

var (
	//go:embed page.html
	pageHTML string
	//go:embed page.css
	pageCSS string
	//go:embed page.js
	pageJS string
)

var layout = template.Must(template.New("page").Funcs(template.FuncMap{
	"facts": facts, "mark": mark, "outcome": rank.OutcomeText, "status": rank.Status, "seconds": format.Seconds,
}).Parse(pageHTML))

// MaxRuns is the most runs that a page shows. Runs that failed or were not judged come first, and the page says what it omits.
const MaxRuns = 200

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
}

// content is the data of the page's template.
type content struct {
	Options
	Policy, Date, About, Omitted string
	Style, Data, Script          template.HTML
	Problems                     []problem
	Table                        table
	Fixes                        []fix
	// IsOneRun means that the page has no table, and always shows its only run.
	IsOneRun bool
}

// Write writes the HTML report of runs. The page begins with the problems, the new ones first. A table of the runs follows, grouped by what
// happened in them, and then the text of each fix. A single run is shown in place of the table. A shrunk copy of a run, which has
// [report.Run.Inevitable], is shown as a part of that run. The same runs always give the same page. Write returns an error if writing to w
// fails.
func Write(w io.Writer, saved []report.Run, o Options) error {
	runs := foldShrunk(saved)
	problems := rankProblems(runs)
	groups := groupByCause(selectRuns(runs, problems, MaxRuns))
	shown := slices.Concat(groups...)
	for i, r := range shown {
		r.ID = strconv.Itoa(i + 1)
	}

	c := content{Options: o, Date: dates(runs), Omitted: omittedNote(runs, len(shown)), IsOneRun: len(runs) == 1}
	if c.IsOneRun {
		c.Title = cmp.Or(o.Title, lanes.Title(saved[0]))
		c.About = leadingComment(runs[0].Schedule)
		c.Problems = runs[0].problems()
	} else {
		c.Title = cmp.Or(o.Title, "Stormwatch")
		c.Problems = linkedCards(problems, runs)
		c.Table = tableOf(groups, problems, o.Faults)
	}
	if o.Summary == "" {
		c.Summary = summary(runs, problems)
	}
	c.Fixes = fixesOf(c.Problems)
	if err := c.write(w, shown); err != nil {
		return fmt.Errorf("write the page of %d runs: %w", len(runs), err)
	}
	return nil
}

// write adds the style sheet, the script and the details of the shown runs, and writes the page.
func (c content) write(w io.Writer, shown []*run) error {
	data, err := dataOf(shown, c.Live != "")
	if err != nil {
		return err
	}
	style, script, connect := lanes.Style+pageCSS, lanes.Script+pageJS, "'none'"
	if c.Live != "" {
		connect = "'self'"
	}
	c.Policy = "default-src 'none'; base-uri 'none'; form-action 'none'; connect-src " + connect +
		"; style-src " + hash(style) + "; script-src " + hash(script)
	c.Style = template.HTML("<style>" + style + "</style>")
	c.Script = template.HTML("<script>" + script + "</script>")
	c.Data = template.HTML(`<script type="application/json" id="data">` + data + "</script>")
	return layout.Execute(w, c)
}

// hash returns the hash by which a content security policy allows an inline style or script with this content.
func hash(content string) string {
	sum := sha256.Sum256([]byte(content))
	return "'sha256-" + base64.StdEncoding.EncodeToString(sum[:]) + "'"
}
