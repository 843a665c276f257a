package page_test

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/chromedp/cdproto/input"
	"github.com/chromedp/chromedp"
	"github.com/chromedp/chromedp/kb"
	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/harness/internal/judge/rank"
	"github.com/stormwatch/stormwatch/harness/internal/report/lanes/sample"
	"github.com/stormwatch/stormwatch/harness/record"
	"github.com/stormwatch/stormwatch/harness/report"
	"github.com/stormwatch/stormwatch/harness/report/page"
	"github.com/stormwatch/stormwatch/internal/testutil"
	"github.com/stormwatch/stormwatch/internal/testutil/browser"
)

var started = time.Date(2027, time.March, 4, 2, 30, 0, 0, time.UTC)

// soakRun returns a run of a soak. It has failed if it has a diagnosis.
func soakRun(seed uint64, diagnosis string) report.Run {
	r := sample.Recovers()
	if diagnosis != "" {
		r = diagnosedRun("", diagnosis)
	}
	r.Scenario, r.Manager, r.Seed, r.Started = "schedule", "naive", seed, started
	r.Again = fmt.Sprint("stormwatch try WHOLE --seed ", seed)
	return r
}

const shrunkSteps = "generated; cluster alpha 3; watch alpha/leader; 1s for 12s HangDisk(alpha/leader)"

// shrunkCopy returns the run of a schedule that was shrunk for the failure of r.
func shrunkCopy(r report.Run) report.Run {
	r.Schedule = "fails freshness\ncluster alpha 3\n1s for 12s HangDisk(alpha/leader)\n"
	r.Again = "stormwatch try SHRUNK"
	r.Inevitable = &report.Inevitable{At: 13_000, Text: "It fails after 12 s."}
	return r
}

// mixedNight returns a soak with a new problem in the seeds 5 and 51, a known problem, an unjudged run and a pass.
func mixedNight() []report.Run {
	known := soakRun(1, "no-keepalive")
	known.Verdicts[0].Known = true
	unjudged := report.Run{Scenario: "schedule", Manager: "naive", Seed: 2, Outcome: record.NotJudged, Cause: "disk full", Started: started}
	first, second := soakRun(5, "stale-watch"), soakRun(51, "stale-watch")
	return []report.Run{known, unjudged, soakRun(3, ""), first, second, shrunkCopy(second), shrunkCopy(second)}
}

// visible returns the texts of the rendered elements that match a selector.
func visible(p *browser.Tab, selector string) []string {
	p.Helper()
	return browser.Eval[[]string](p,
		fmt.Sprintf("[...document.querySelectorAll(%q)].filter(e => e.checkVisibility()).map(e => e.textContent)", selector))
}

// requireInWindow requires that the first element that matches a selector lies wholly between the top and the bottom of the window.
func requireInWindow(p *browser.Tab, selector string) {
	p.Helper()
	box := browser.Eval[[]float64](p,
		fmt.Sprintf("(r => [r.top, r.height, innerHeight - r.bottom])(document.querySelector(%q).getBoundingClientRect())", selector))
	require.GreaterOrEqual(p, box[0], -1.0, "%s is above the window", selector)
	require.Positive(p, box[1], "%s is hidden", selector)
	require.GreaterOrEqual(p, box[2], -1.0, "%s is below the window", selector)
}

// goHistory goes back or forward in the tab's history, and waits until the page has handled that.
func goHistory(p *browser.Tab, steps int) {
	p.Helper()
	p.Do(runJS(fmt.Sprintf(`window.moved = false; addEventListener("popstate", () => moved = true); history.go(%d)`, steps)))
	p.WaitFor("moved")
}

const seedCells = "tr.run td:nth-child(3)"

func TestNightsInBrowser(t *testing.T) {
	testutil.Long(t)
	b := browser.Start(t)

	t.Run("a passing night has its date and no problem", func(t *testing.T) {
		p := open(t, b, []report.Run{soakRun(1, ""), soakRun(2, "")}, page.Options{})
		require.Equal(t, "Stormwatch, 2027-03-04 02:30 UTC", browser.Eval[string](p, "document.title"))
		require.Equal(t, []string{"2027-03-04 02:30 UTC", "2 runs: 2 passed, 0 failed, 0 not judged."}, visible(p, "#date, .summary"))
		require.Empty(t, visible(p, ".problems, select, #fixes h2, svg"))
	})

	t.Run("the first screen has the labelled problems and the table", func(t *testing.T) {
		p := open(t, b, mixedNight(), page.Options{})
		p.Do(chromedp.EmulateViewport(1280, 800))
		require.Equal(t, "5 runs: 1 passed, 2 failed, 1 not judged, 1 failed as known; 1 new problem, 1 known.", text(p, ".summary"))
		require.Regexp(t, `^new: stale-watch: .*\|known: no-keepalive: `, strings.Join(visible(p, ".problems h2"), "|"))
		require.Equal(t, []string{"Seen in 2 runs: seed 51, seed 5", "Seen in 1 run: seed 1"}, visible(p, ".seen"))
		require.Equal(t, []string{shrunkSteps, "stormwatch try SHRUNK"}, visible(p, ".schedule, .again pre"))
		require.Len(t, visible(p, "tr.run"), 5, "a shrunk copy is no run")
		require.Empty(t, visible(p, "svg"))
		requireInWindow(p, "tr.run")
	})

	t.Run("a problem links to its runs and a run to its shrunk copy", func(t *testing.T) {
		p := open(t, b, mixedNight(), page.Options{})
		p.Do(click(".seen a"))
		require.Equal(t, []string{"seed 5", "seed 51"}, visible(p, seedCells))
		p.Do(click(".seen a:nth-child(2)"))
		require.Equal(t, []string{"schedule on virtual with the manager naive, seed 51"}, visible(p, "h1"))
		requireInWindow(p, "#run h1")
		require.Equal(t, []string{shrunkSteps}, visible(p, ".parts a"), "equal copies are listed once")
		p.Do(click(".parts a"))
		require.Contains(t, text(p, "#run .columns"), "It fails after 12 s.")
		p.Do(click("#run .problems a"))
		requireInWindow(p, "#fix-stale-watch h3")
	})

	t.Run("an unjudged run says why", func(t *testing.T) {
		p := open(t, b, mixedNight(), page.Options{})
		p.Do(focusOn("[name=text]"), chromedp.KeyEvent("not judged"), click("tr.run:not([hidden]) a"))
		require.Equal(t, []string{"Not judged: disk full."}, visible(p, ".sentence"))
		require.Empty(t, visible(p, ".reader, .hint"))
	})

	t.Run("the address holds the filter and the open run", func(t *testing.T) {
		p := open(t, b, mixedNight(), page.Options{})
		p.Do(focusOn("[name=text]"), chromedp.KeyEvent("Seed 5"))
		require.Equal(t, []string{"seed 5"}, visible(p, seedCells))
		list := browser.Eval[string](p, "location.href")
		p.Do(click("tr.run:not([hidden]) a"))
		run := browser.Eval[string](p, "location.href")
		require.Empty(t, visible(p, "tr.run"))

		goHistory(p, -1)
		require.Equal(t, []string{"seed 5", "1 of 5 runs"}, append(visible(p, seedCells), text(p, "#count")))
		goHistory(p, -1)
		require.Len(t, visible(p, seedCells), 5, "all typing was one step")
		require.Empty(t, browser.Eval[string](p, `document.querySelector("[name=text]").value`))
		goHistory(p, 2)
		require.Len(t, visible(p, "svg"), 1)

		require.Regexp(t, ", seed 5$", visible(visit(t, b, run), "h1")[0])
		colleague := visit(t, b, list)
		require.Equal(t, []string{"seed 5"}, visible(colleague, seedCells))
		require.Equal(t, "Seed 5", browser.Eval[string](colleague, `document.querySelector("[name=text]").value`))
		require.Len(t, visible(visit(t, b, run+"000"), seedCells), 5, "an unknown run shows the list")
	})

	t.Run("Back returns to the same place in the list", func(t *testing.T) {
		p := open(t, b, sample.Many(60), page.Options{})
		const link = `tr.run a[href="#run=60"]`
		p.Do(click(link))
		requireInWindow(p, "#run h1")
		goHistory(p, -1)
		p.WaitFor("scrollY > 0")
		requireInWindow(p, link)
	})

	t.Run("Find matches the words of a line and Esc only clears it", func(t *testing.T) {
		p := open(t, b, []report.Run{sample.HungLeader()}, page.Options{})
		p.Do(focusOn("[data-is=find]"), chromedp.KeyEvent("alpha m2"))
		require.Equal(t, []string{"3.500s alpha m2 leads (term 3)"}, visible(p, ".log li"))
		p.Do(chromedp.KeyEvent("x"))
		require.Equal(t, []string{"No line matches."}, visible(p, "[data-is=found]"))
		p.Do(chromedp.KeyEvent(kb.Escape))
		require.Len(t, visible(p, "svg, .log li"), 1+4)
	})

	for _, width := range []int64{1280, 420} {
		t.Run(fmt.Sprint("a jump ends inside a window of width ", width), func(t *testing.T) {
			p := open(t, b, sample.Long(3)[2:], page.Options{})
			p.Do(chromedp.EmulateViewport(width, 600), click(".log li:last-child"))
			requireInWindow(p, ".picture")
			requireInWindow(p, ".log [aria-current]")

			// The transcript has no line near this mark, so the picture's cursor has to stay where the reader has clicked.
			p.Do(click("[data-is=focus]"), runJS(`scrollBy(0, document.querySelector(".frame").getBoundingClientRect().top - 500)`))
			p.WaitFor(`parseFloat(document.querySelector("[data-is=range]").textContent) < 5`)
			x, _ := center(p, "path.mark")
			p.Do(chromedp.MouseClickXY(x, browser.Eval[float64](p, `document.querySelector(".frame").getBoundingClientRect().top + 30`)))
			require.Contains(t, text(p, ".log [aria-current]"), "healed")
			requireInWindow(p, ".picture")
			requireInWindow(p, ".log [aria-current]")
			require.Equal(t, []string{"healed"}, browser.Eval[[]string](p, `(r => [document.elementFromPoint(r.left + 20, r.top + 5)`+
				`.closest("li").textContent.match(/healed/)[0]])(document.querySelector("[aria-current]").getBoundingClientRect())`))
			cursor, _ := center(p, ".cursor.chosen")
			require.InDelta(t, x, cursor, 2)
		})
	}

	t.Run("the picture opens at a failure and follows a line to its cluster", func(t *testing.T) {
		r := sample.HungLeader()
		r.Record.Clusters[1].Members = strings.Fields("m1 m2 m3 m4 m5 m6 m7 m8 m9 m10 m11 m12 m13 m14 m15")
		r.Record.Violations = []report.Violation{{At: 9000, Cluster: "beta", Check: "gentleness"}}
		r.Record.Transcript = append(r.Record.Transcript, report.Entry{At: 30_000, Cluster: "beta", Text: "check gentleness FAILS"})
		p := open(t, b, []report.Run{r, sample.Recovers()}, page.Options{})
		marksInView := func() []string {
			return browser.Eval[[]string](p, `(box => [...document.querySelectorAll("text.violation")].filter(e => `+
				`(r => r.top >= box.top && r.bottom <= box.bottom)(e.getBoundingClientRect())).map(e => e.textContent))`+
				`(document.querySelector(".picture").getBoundingClientRect())`)
		}
		p.Do(chromedp.EmulateViewport(1280, 600), click("tr.run a"))
		require.Equal(t, []string{"✗ gentleness 9.00s"}, marksInView())
		p.Do(click(".log li:nth-child(3)"))
		require.Zero(t, browser.Eval[int](p, `document.querySelector(".picture").scrollTop`), "alpha is the first cluster")
		p.Do(click(".log li:last-child"))
		require.Equal(t, []string{"✗ gentleness 9.00s"}, marksInView())
	})

	t.Run("the filter finds a problem that is not a run's first", func(t *testing.T) {
		both := soakRun(7, "stale-watch")
		both.Verdicts = append(both.Verdicts, record.Verdict{Check: "honesty", Outcome: record.Failed, Diagnosis: "false-health"})
		p := open(t, b, append(mixedNight(), both), page.Options{})
		p.Do(focusOn("[name=text]"), chromedp.KeyEvent("false-health"))
		require.Equal(t, []string{"seed 7"}, visible(p, seedCells))
	})

	t.Run("a live page renews its verdicts and keeps them open", func(t *testing.T) {
		var hasFailed atomic.Bool
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			r := sample.HungLeader()
			if !hasFailed.Load() {
				r.Verdicts[0].Outcome = record.Passed
			}
			_ = page.Write(w, []report.Run{r}, page.Options{Live: "<p>controls</p>"}) // the tab may have closed
		}))
		defer server.Close()
		p := browser.NewTab(t, b)
		p.Do(chromedp.Navigate(server.URL), click(".columns summary"))
		hasFailed.Store(true)
		p.WaitFor(`document.querySelector(".verdicts .failed") !== null`)
		require.True(t, browser.Eval[bool](p, `document.querySelector(".columns details").open`))
	})

	t.Run("a narrow table of long names shows its last column", func(t *testing.T) {
		runs := []report.Run{sample.HungLeader(), sample.Recovers()}
		runs[0].Scenario, runs[1].Seed = "leader-isolated-during-compaction", runs[0].Seed
		p := open(t, b, runs, page.Options{})
		p.Do(chromedp.EmulateViewport(420, 800))
		require.Equal(t, []string{"Scenario", "Verdict", "Manager", "Recovery"}, visible(p, "thead th"))
		require.LessOrEqual(t, browser.Eval[int](p, `document.querySelector("#runs").offsetWidth`), 400)
	})

	t.Run("the wheel scrolls after a click on the picture", func(t *testing.T) {
		p := open(t, b, []report.Run{sample.HungLeader()}, page.Options{})
		p.Do(chromedp.EmulateViewport(1280, 400), click(".log li"), focusOn(".frame"))
		x, y := center(p, ".picture")
		p.Do(runJS(`addEventListener("wheel", e => window.scrolls = String(!e.defaultPrevented))`),
			chromedp.MouseEvent(input.DispatchMouseEventTypeMouseWheel, x, y,
				func(p *input.DispatchMouseEventParams) { p.DeltaX, p.DeltaY = 1, 100 }))
		p.WaitFor("window.scrolls")
		require.Equal(t, "true", browser.Eval[string](p, "scrolls"))
	})

	t.Run("a narrow soak keeps its seeds and whole words", func(t *testing.T) {
		p := open(t, b, mixedNight(), page.Options{Faults: func(report.Run) string { return "BlackholeManager, HangDisk" }})
		p.Do(chromedp.EmulateViewport(420, 800))
		require.Equal(t, []string{"Faults", "Verdict", "Seed", "Recovery"}, visible(p, "thead th"))
		require.LessOrEqual(t, browser.Eval[int](p, `document.querySelector("tr.run a").getClientRects().length`), 2, "lines of two words")
		require.LessOrEqual(t, browser.Eval[int](p, `document.querySelector("#runs").offsetWidth`), 400)
		require.LessOrEqual(t, browser.Eval[int](p, "document.documentElement.scrollWidth"), 420)
	})

	t.Run("the rows of requests never wrap", func(t *testing.T) {
		rows := strings.Repeat("Range /k  ", 12) + "\n" + strings.Repeat("<b>123456 ", 12)
		p := openWritten(t, b, func(w io.Writer) error { return page.WriteCard(w, rank.Description{Title: "a", Requests: rows}) })
		const height, overflow = `document.querySelector(".requests").clientHeight`,
			`(e => e.scrollWidth - e.clientWidth)(document.querySelector(".requests"))`
		p.Do(chromedp.EmulateViewport(1280, 800))
		require.Equal(t, []string{rows}, visible(p, ".requests"))
		require.Zero(t, browser.Eval[int](p, overflow))
		twoLines := browser.Eval[int](p, height)
		p.Do(chromedp.EmulateViewport(420, 800))
		require.Equal(t, twoLines, browser.Eval[int](p, height))
		require.LessOrEqual(t, browser.Eval[int](p, "document.documentElement.scrollWidth"), 420)
	})
}

func TestRareAndWorstRunsAreLinkedOnAFullPage(t *testing.T) {
	var c page.Collector
	for seed := range uint64(page.MaxRuns + 100) {
		r := soakRun(seed, "stale-watch")
		switch seed {
		case 250, 260:
			r = soakRun(seed, "no-keepalive")
		case 270:
			r.Verdicts[0].Excess = time.Hour
		}
		r.Scenario, r.Record = "hung", nil
		c.Add(r)
	}
	text := header(t, c.Runs...)
	require.Regexp(t, `>298 runs</a>: <a href="#run=\d+">seed 270</a>(, <a href="#run=\d+">seed \d</a>){5}, and 292 more<`, text)
	require.Regexp(t, `>2 runs</a>: <a href="#run=\d+">seed 250</a>, <a href="#run=\d+">seed 260</a><`, text)
	require.Contains(t, text, "--seed 270<")
}

func TestTwoNightsWithTheSameSeedStayApart(t *testing.T) {
	first, second := soakRun(1, "stale-watch"), soakRun(1, "stale-watch")
	second.Started = started.AddDate(0, 0, 1)
	text := render(t, []report.Run{first, shrunkCopy(first), second}, page.Options{})
	require.Contains(t, text, `id="date">2027-03-04 02:30 UTC to 2027-03-05 02:30 UTC<`)
	require.Regexp(t, `(?s)<td>2027-03-04 02:30 UTC</td>.*<td>2027-03-05 02:30 UTC</td>`, text)
	require.Contains(t, text, `"1-1":`)
	require.NotContains(t, text, `"2-1":`)
}

func TestShrunkCopyStandsInForItsMissingRun(t *testing.T) {
	orphan := shrunkCopy(soakRun(1, "stale-watch"))
	require.Contains(t, header(t, orphan, orphan, soakRun(2, "")), "2 runs: 1 passed, 1 failed")
}

func TestShrunkCopyWithoutARecordHasOnlyACard(t *testing.T) {
	r := soakRun(1, "stale-watch")
	fromFile := shrunkCopy(r)
	fromFile.Record = nil
	text := render(t, []report.Run{r, fromFile, soakRun(2, "")}, page.Options{})
	require.Contains(t, text, `Shrunk schedule: <code class="schedule">`+shrunkSteps)
	require.NotContains(t, text, "run=1-1")
}

// The terminal counts a soak's known failures as failed, and those of other commands separately.
func TestKnownFailuresAreCountedAsInTheTerminal(t *testing.T) {
	known := soakRun(1, "stale-watch")
	known.Verdicts[0].Known = true
	require.Contains(t, header(t, known, known), "0 passed, 0 failed, 0 not judged, 2 failed as known;")
	known.Schedule = "generated\ncluster alpha 3\n"
	require.Contains(t, header(t, known, known), "0 passed, 2 failed, 0 not judged; 0 new problems, 1 known.")
}
