package lab_test

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/chromedp/cdproto/input"
	"github.com/chromedp/chromedp"
	"github.com/chromedp/chromedp/kb"
	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/harness/cli/internal/lab"
	"github.com/stormwatch/stormwatch/harness/fault"
	"github.com/stormwatch/stormwatch/harness/internal/counters"
	"github.com/stormwatch/stormwatch/internal/testutil"
	"github.com/stormwatch/stormwatch/internal/testutil/browser"
)

func TestLivePageInjectsAndHeals(t *testing.T) {
	testutil.Long(t)
	b := browser.Start(t)
	r := startSession(t, lab.Options{
		Clusters: alpha(3), Timing: compressedTiming(), Candidate: counters.Watching(),
		Token: "sixteen-or-longer",
	})
	p := browser.NewTab(t, b)
	p.Do(chromedp.Navigate(r.ready.URL + "/?token=" + r.token))
	p.WaitFor(`document.body.dataset.state === "live" && document.querySelector("svg.lanes")`)
	require.Equal(t, r.ready.URL+"/", browser.Eval[string](p, "location.href"), "the token does not stay in the address")
	joined := r.await("the manager joins", time.Minute, func(s lab.State) bool { return s.Joined != nil })
	leader := "alpha/" + joined.Clusters[0].Leader
	p.WaitFor(`document.querySelector("#manager").textContent.endsWith("manager watching")`)
	p.WaitFor(`[...document.querySelectorAll("svg.lanes text")].some(e => e.textContent === "/counters/")`)

	// Choose one of the offered faults by keyboard.
	var want []string
	for _, d := range fault.All() {
		if d.On != fault.OnCluster && !d.TLS && !d.Auth {
			want = append(want, d.Name)
		}
	}
	offered := browser.Eval[[]string](p, `[...document.querySelectorAll("#offers option")].map(e => e.value.split("(")[0])`)
	require.Subset(t, offered, want, "every fault on a member is offered")
	hang := "HangDisk(" + leader + ")"
	p.Do(chromedp.Focus(chromedp.CSS("#fault")), chromedp.KeyEvent(hang), chromedp.KeyEvent(kb.Enter))
	p.WaitFor(fmt.Sprintf(`document.querySelector(".said").textContent === "Inject: %s"`, hang))
	require.Equal(t, "fault", browser.Eval[string](p, "document.activeElement.id"), "the focus stays where it was")
	require.Equal(t, hang, browser.Eval[string](p, `document.querySelector("#force code").textContent`))
	p.WaitFor(`[...document.querySelectorAll("svg.lanes text")].some(e => e.textContent.startsWith("hung"))`)
	p.WaitFor(`document.querySelector("[data-is=schedule]").textContent.includes("HangDisk(alpha/leader)")`)
	p.WaitFor(`document.querySelector("[data-is=log]").textContent.includes("` + hang + `")`)
	saveScreenshot(p, "hung")
	checkTooltipAndZoom(p)

	// Invalid input shows an error, and has no effect.
	p.Do(runJS(`document.querySelector("#fault").value = ""`), chromedp.Focus(chromedp.CSS("#fault")),
		chromedp.KeyEvent("HungDisk(alpha/m1)"), chromedp.KeyEvent(kb.Enter))
	p.WaitFor(`document.querySelector(".said.bad")?.textContent.includes("the nearest: HangDisk")`)
	problems := p.Problems()
	require.Len(t, problems, 1, "the browser says that the answer was 400, and nothing else: %v", problems)
	require.Contains(t, problems[0], "400")

	p.Do(chromedp.Focus(chromedp.CSS("#force button")), chromedp.KeyEvent(kb.Enter))
	p.WaitFor(`document.querySelector(".said").textContent === "Heal: ` + hang + `" && !document.querySelector("#force button")`)
	require.Empty(t, r.state().Faults)
	require.Empty(t, p.Problems(), "the browser's complaints")
	for _, request := range p.Requests() {
		require.True(t, strings.HasPrefix(request, r.ready.URL+"/"), "a request to %s", request)
	}
	r.finish()
	p.WaitFor(`document.body.dataset.state === "lost"`)
	require.Contains(t, browser.Eval[string](p, `document.querySelector(".summary").textContent`), "The session is not responding")
}

// runJS runs an expression of JavaScript for its effect.
func runJS(expression string) chromedp.Action[chromedp.Void] {
	return chromedp.Evaluate[chromedp.Void](expression + ", undefined")
}

// checkTooltipAndZoom checks that the page's timeline shows a tooltip for the fault under the pointer, and that a zoomed time range stays
// in place while the timeline grows.
func checkTooltipAndZoom(p *browser.Tab) {
	p.Helper()
	// awaitRedraw waits for two redraws of the timeline, because the first may have been requested before the test's last action.
	awaitRedraw := func() {
		for range 2 {
			p.Do(runJS(`window.known = document.querySelector("svg.lanes")`))
			p.WaitFor(`document.querySelector("svg.lanes") !== known`)
		}
	}
	visibleRange := func() string { return browser.Eval[string](p, `document.querySelector("[data-is=range]").textContent`) }
	at := browser.Eval[[]float64](p, `(() => {
		document.querySelector(".frame").scrollIntoView({block: "start"});
		const r = document.querySelector("svg.lanes rect.hurt.hung").getBoundingClientRect();
		return [r.left + r.width / 2, r.top + 3];
	})()`)
	p.Do(chromedp.MouseEvent(input.DispatchMouseEventTypeMouseMoved, at[0], at[1]))
	p.WaitFor(`!document.querySelector("#tip").hidden && /^[0-9.]+s  HangDisk\(alpha\/m[123]\): m[123] is ` +
		`hung/.test(document.querySelector("#tip").textContent)`)
	awaitRedraw()
	require.False(p, browser.Eval[bool](p, `document.querySelector("#tip").hidden`),
		"what is under the pointer is said of the later picture too")

	p.Do(chromedp.Focus(chromedp.CSS(".frame")), chromedp.KeyEvent("+"))
	awaitRedraw()
	chosen := visibleRange()
	awaitRedraw()
	require.Equal(p, chosen, visibleRange(), "the time that the reader chose stays")
	require.Equal(p, "frame", browser.Eval[string](p, "document.activeElement.className"))
	p.Do(chromedp.KeyEvent(kb.End))
	awaitRedraw()
	ended := visibleRange()
	awaitRedraw()
	require.NotEqual(p, ended, visibleRange(), "at the end the lanes move on with the session")
	p.Do(chromedp.Focus(chromedp.CSS("[data-is=focus]")), chromedp.KeyEvent(kb.Enter))
	awaitRedraw()
	require.Equal(p, "0.000s", visibleRange()[:6], "the last minute")
}

// saveScreenshot keeps a picture of the page in the directory that STORMWATCH_PICTURES names, for a person to look at.
func saveScreenshot(p *browser.Tab, name string) {
	dir := os.Getenv("STORMWATCH_PICTURES")
	if dir == "" {
		return
	}
	picture, err := chromedp.Run(p.Context, chromedp.FullScreenshot(100))
	require.NoError(p, err)
	require.NoError(p, os.WriteFile(filepath.Join(dir, "lab-"+name+".png"), picture, 0o600))
}
