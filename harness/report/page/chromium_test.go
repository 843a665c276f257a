package page_test

import (
	"testing"
	"time"

	"github.com/chromedp/cdproto/emulation"
	"github.com/chromedp/cdproto/input"
	"github.com/chromedp/chromedp"
	"github.com/chromedp/chromedp/kb"
	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/harness/internal/model/rule"
	"github.com/stormwatch/stormwatch/harness/internal/report/lanes/sample"
	"github.com/stormwatch/stormwatch/harness/record"
	"github.com/stormwatch/stormwatch/harness/report"
	"github.com/stormwatch/stormwatch/harness/report/page"
	"github.com/stormwatch/stormwatch/internal/testutil"
	"github.com/stormwatch/stormwatch/internal/testutil/browser"
)

// All subtests share one browser, and each opens the HTML report in its own tab.
func TestReportPageInBrowser(t *testing.T) {
	testutil.Long(t)
	b := browser.Start(t)
	three := []report.Run{
		sample.Recovers(), sample.HungLeader(),
		{Scenario: "no-leader", Manager: "naive", Engine: "embedded", Outcome: "not judged", Cause: "disk full"},
	}

	t.Run("shows the summary and command and verdicts of each run", func(t *testing.T) {
		p := open(t, b, three, page.Options{})
		require.Equal(t, []string{"naive", "naive", "reference"}, visible(p, "tr.run td:nth-child(4)"))
		p.Do(click("tr.run a"))
		require.Equal(t, "For 16.5 seconds the program showed old data while claiming to be up to date.", text(p, ".sentence"))
		require.Equal(t, "stormwatch run hung-leader-disk --manager naive", text(p, "#run .again pre"))
		require.Equal(t, "2s for 18s HangDisk(alpha/leader)\n", text(p, `[data-is="schedule"]`))
		require.Regexp(t, `^✗ freshness failed`, text(p, ".verdicts > li"))
		require.Regexp(t, `^the view of alpha was stale .*$`, text(p, `.evidence li:first-child`))
		require.Equal(t, "alpha: checkpoint <backup> = 3 was not shown & more", text(p, `.evidence li:last-child`))
		require.Equal(t, "1 passed, 1 skipped", text(p, `.columns summary`))
		require.Equal(t, 4, browser.Eval[int](p, `document.querySelectorAll(".log li").length`))
		require.Contains(t, browser.Eval[[]string](p, `[...document.querySelectorAll("svg.lanes .pinned text")].map(e => e.textContent)`),
			"hung, still believes it leads")
		require.True(t, browser.Eval[bool](p,
			`document.querySelector("svg.lanes").getAttribute("aria-labelledby").split(" ").every(id => `+
				`document.getElementById(id).textContent)`))
		p.Do(click(".introduction a"))
		require.Len(t, visible(p, "tr.run"), 3)
	})

	t.Run("begins with the summary and hides the table if there is only one run", func(t *testing.T) {
		r := sample.HungLeader()
		r.Schedule = "# The incident of May:\n# a disk hung.\n" + r.Schedule + "# not this\n"
		p := open(t, b, []report.Run{r}, page.Options{})
		require.Equal(t, "hung-leader-disk on virtual with the manager naive", text(p, "h1"))
		require.Equal(t, "For 16.5 seconds the program showed old data while claiming to be up to date.", text(p, ".summary"))
		require.Equal(t, "The incident of May: a disk hung.", text(p, ".summary + p"))
		_, above := center(p, ".summary")
		_, picture := center(p, "svg.lanes")
		require.Less(t, above, picture)
		require.Equal(t, []string{"svg"},
			browser.Eval[[]string](p,
				`[...document.querySelectorAll("form, thead, svg")].filter(e => e.offsetParent !== null || `+
					`e.getClientRects().length).map(e => e.tagName)`),
			"a table of one run says nothing")
		require.Equal(t, "Ours", text(open(t, b, []report.Run{r}, page.Options{Title: "Ours"}), "h1"))
	})

	t.Run("shows the problems of an open run", func(t *testing.T) {
		p := open(t, b, []report.Run{diagnosedRun("a", "stale-watch"), diagnosedRun("b", "no-keepalive", "haproxy")}, page.Options{})
		p.Do(click(`tr.run a[href="#run=2"]`))
		require.Regexp(t, "new: no-keepalive: .*"+symptom+"Fix in the client: .*without a code change: .*HAProxy",
			text(p, "#run .problems"))
	})

	t.Run("lists the note on how many trials passed after the verdicts", func(t *testing.T) {
		r := sample.HungLeader()
		r.Verdicts = append(r.Verdicts,
			record.Verdict{Check: rule.Impact, Outcome: record.Skipped, Rule: rule.Note, Evidence: "9 trials passed"})
		p := open(t, b, []report.Run{r}, page.Options{})
		require.Equal(t, "9 trials passed", text(p, ".verdicts > li:last-child"))
		require.Equal(t, "1 passed, 1 skipped", text(p, `.columns summary`))
	})

	t.Run("gives each trial its own timeline", func(t *testing.T) {
		r := sample.HungLeader()
		r.Verdicts[0].Trial = "worst"
		for _, schedule := range []string{"other", "worst"} {
			trial := sample.HungLeader()
			trial.Schedule = schedule
			trial.Again = "try " + schedule
			r.Trials = append(r.Trials, trial)
		}

		p := open(t, b, []report.Run{r}, page.Options{})
		require.Equal(t, []string{"other", "worst"}, visible(p, ".parts a"))
		p.Do(click(".parts a"))
		require.Equal(t, []string{"try other"}, visible(p, ".again pre"))
		require.Len(t, visible(p, "svg.lanes"), 1)
		p.Do(click(".introduction a"))
		require.Equal(t, []string{r.Again}, visible(p, ".again pre"))
	})

	t.Run("rescales the staleness axis to the visible period after a zoom", func(t *testing.T) {
		r := sample.HungLeader()
		r.Record.Staleness[1].Points[2] = [2]float64{sample.Heals, 18 * 60_000}
		p := open(t, b, []report.Run{r}, page.Options{})
		require.Equal(t, "18m0s", text(p, "text.top"))
		p.Do(focusOn(".frame"), click(".log li:nth-child(3)"))
		for range 8 {
			p.Do(click(`[data-is="in"]`))
		}
		p.WaitFor(`parseFloat(document.querySelector("text.top").textContent) < 60`)
	})

	t.Run("opens a run and zooms its timeline with the keyboard", func(t *testing.T) {
		p := open(t, b, three, page.Options{})
		p.Do(focusOn("tr.run a"), chromedp.KeyEvent(kb.Enter))
		require.Equal(t, "run", browser.Eval[string](p, "document.activeElement.id"))
		p.Do(focusOn(".frame"))
		before := visibleSeconds(p)
		p.Do(chromedp.KeyEvent("+"))
		p.WaitFor(`rangeLength() < ` + number(before))
		p.Do(chromedp.KeyEvent("0"))
		p.WaitFor(`rangeLength() === 60`)
		p.Do(chromedp.KeyEvent("n"))
		require.Contains(t, text(p, `[data-is="said"]`), "manager started")
		p.Do(chromedp.KeyEvent("n"), chromedp.KeyEvent("n"), chromedp.KeyEvent("p"))
		require.Contains(t, text(p, `[data-is="said"]`), "HangDisk(alpha/m1) begins")
	})

	t.Run("zooms by wheel and drag and buttons", func(t *testing.T) {
		p := open(t, b, []report.Run{sample.HungLeader()}, page.Options{})
		p.Do(click(`[data-is="whole"]`))
		visibleSeconds(p)
		p.WaitFor(`rangeLength() === 60`)
		p.Do(click(`[data-is="in"]`))
		p.WaitFor(`rangeLength() === 40`)
		p.Do(focusOn(".frame"))
		x, y := center(p, ".frame")
		p.Do(chromedp.MouseEvent(input.DispatchMouseEventTypeMouseWheel, x, y,
			func(p *input.DispatchMouseEventParams) {
				p.DeltaX, p.DeltaY, p.Modifiers = 1, -200, int64(kb.ModifierCtrl)
			}))
		p.WaitFor(`rangeLength() < 39`)
		from := browser.Eval[string](p, `document.querySelector("[data-is=range]").textContent`)
		p.Do(chromedp.MouseEvent(input.DispatchMouseEventTypeMousePressed, x, y, leftButton),
			chromedp.MouseEvent(input.DispatchMouseEventTypeMouseMoved, x+100, y, leftButton),
			chromedp.MouseEvent(input.DispatchMouseEventTypeMouseReleased, x+100, y, leftButton))
		p.WaitFor(`document.querySelector("[data-is=range]").textContent !== "` + from + `"`)
		p.Do(click(`[data-is="focus"]`))
		p.WaitFor(`Math.abs(rangeLength() - ` + number(focusSeconds(t)) + `) < 0.01`)
	})

	t.Run("shows both of two overlapping violation labels after zooming in", func(t *testing.T) {
		r := sample.HungLeader()
		r.Record.Violations = append(r.Record.Violations, report.Violation{At: sample.Deadline + 500, Cluster: "alpha", Check: "honesty"})
		p := open(t, b, []report.Run{r}, page.Options{})
		shown := `[...document.querySelectorAll("svg.lanes text.violation")].filter(e => ` +
			`getComputedStyle(e).visibility === "visible").length`
		p.WaitFor(shown + " === 1")
		p.Do(click(".log li:nth-child(3)"), focusOn(".frame"))
		for range 5 {
			p.Do(chromedp.KeyEvent("+"))
		}
		p.WaitFor(shown + " === 2")
	})

	t.Run("links a transcript line and its time in the timeline in both directions", func(t *testing.T) {
		p := open(t, b, []report.Run{sample.HungLeader()}, page.Options{})
		p.Do(click(".log li:nth-child(3)"))
		require.Equal(t, "visible", browser.Eval[string](p, `document.querySelector(".cursor.chosen").getAttribute("visibility")`))
		at := browser.Eval[float64](p, `+document.querySelector(".cursor.chosen").getAttribute("x1")`)
		leads := browser.Eval[float64](p,
			`Math.min(...[...document.querySelectorAll("svg.lanes .pinned text")].filter(e => e.dataset.t === `+
				`"3500").map(e => +e.getAttribute("x")))`)
		require.InDelta(t, leads-3, at, 1, "the cursor stands where the new leader's band begins")
		p.Do(runJS(`document.querySelector(".frame").scrollIntoView({block: "center"})`))
		x, _ := center(p, `svg.lanes rect.hurt.hung`)
		edge := browser.Eval[float64](p, `document.querySelector("svg.lanes rect.hurt.hung").getBoundingClientRect().left`)
		_, y := center(p, `.frame`)
		require.Greater(t, x, edge)
		p.Do(chromedp.MouseClickXY(edge+2, y))
		require.Contains(t, text(p, `.log [aria-current="true"]`), "HangDisk(alpha/m1) begins")
		p.Do(chromedp.MouseEvent(input.DispatchMouseEventTypeMouseMoved, x, y))
		p.WaitFor(`!document.querySelector("#tip").hidden`)
		require.Contains(t, text(p, "#tip"), "alpha: the view is")
	})

	t.Run("shows two owners and the lanes of a second manager", func(t *testing.T) {
		p := open(t, b, []report.Run{sample.TwoOwners()}, page.Options{})
		p.Do(click(`[data-is="whole"]`))
		visibleSeconds(p)
		p.WaitFor(`rangeLength() === 60`)
		p.Do(runJS(`document.querySelector(".frame").scrollIntoView({block: "start"})`))
		pointAt := func(selector, tip string) {
			x, y := center(p, selector)
			p.Do(chromedp.MouseEvent(input.DispatchMouseEventTypeMouseMoved, x, y))
			p.WaitFor(`!document.querySelector("#tip").hidden && document.querySelector("#tip").textContent.includes("` + tip + `")`)
		}
		pointAt(`rect.wrongly[data-tip*="by two"]`, "lock backup is claimed by two for 3.5s")
		pointAt(`rect.standing[data-tip*="c3"]`, "the key /locks/backup/c3 exists in the cluster")
		pointAt(`path.over`, "alpha, manager 2: the view is")
		box := func(selector string) []float64 {
			return browser.Eval[[]float64](p, `(r => [r.left, r.width])(document.querySelector("`+selector+`").getBoundingClientRect())`)
		}
		require.Equal(t, box("path.committed"), box("use.committed"), "the committed updates stand over the lanes of both managers")
		stroke := func(selector string) string {
			return browser.Eval[string](p, `getComputedStyle(document.querySelector("`+selector+`")).stroke`)
		}
		require.Equal(t, stroke("path.committed"), stroke("use.committed"))
		require.Contains(t, text(p, ".legend"), "claimed wrongly, or without an owner")
	})

	t.Run("prints a picture on one page", func(t *testing.T) {
		p := open(t, b, []report.Run{sample.TwoOwners()}, page.Options{})
		_, err := chromedp.Call(p.Context, emulation.SetEmulatedMedia, emulation.SetEmulatedMediaParams{Media: "print"})
		require.NoError(t, err)
		p.Do(chromedp.EmulateViewport(700, 600))
		p.WaitFor(`innerHeight === 600 && getComputedStyle(document.querySelector(".tools")).display === "none"`)
		require.LessOrEqual(t, browser.Eval[float64](p, `document.querySelector("svg.lanes").getBoundingClientRect().height`), 0.78*600+1)
	})

	t.Run("copies the command", func(t *testing.T) {
		p := open(t, b, []report.Run{sample.HungLeader()}, page.Options{})
		p.Do(click(".copy"))
		p.WaitFor(`["Copied", "Selected"].includes(document.querySelector(".copy").textContent)`)
	})

	t.Run("opens fifty runs in a moment", func(t *testing.T) {
		begin := time.Now()
		p := open(t, b, sample.Long(50), page.Options{})
		require.Len(t, visible(p, "tr.run"), 50)
		t.Logf("the page was complete %v after its start by the browser's clock, and %v with its making and a new tab",
			time.Duration(browser.Eval[float64](p, `performance.getEntriesByType("navigation")[0].loadEventEnd`)*1e6), time.Since(begin))
		// The report should open in under two seconds. The test allows five times as long, because other tests load the machine.
		const most = 5 * 2000
		require.Less(t, browser.Eval[float64](p, `performance.getEntriesByType("navigation")[0].loadEventEnd`), float64(most))
		began := browser.Eval[float64](p,
			`(() => { const t = performance.now(); document.querySelector("tr.run a").click(); `+
				`document.body.offsetHeight; return performance.now() - t; })()`)
		require.Less(t, began, float64(most), "to open a run, in milliseconds")
	})
}
