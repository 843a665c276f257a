package page_test

import (
	"context"
	"fmt"
	"io"
	"net/url"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"github.com/chromedp/cdproto/input"
	"github.com/chromedp/chromedp"
	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/harness/internal/report/lanes"
	"github.com/stormwatch/stormwatch/harness/internal/report/lanes/sample"
	"github.com/stormwatch/stormwatch/harness/report"
	"github.com/stormwatch/stormwatch/harness/report/page"
	"github.com/stormwatch/stormwatch/internal/testutil/browser"
)

// open writes the HTML report of runs to a file, and visits it.
func open(t *testing.T, in context.Context, runs []report.Run, o page.Options) *browser.Tab {
	t.Helper()
	return openWritten(t, in, func(w io.Writer) error { return page.Write(w, runs, o) })
}

func openWritten(t *testing.T, in context.Context, write func(io.Writer) error) *browser.Tab {
	t.Helper()
	path := filepath.Join(t.TempDir(), "report.html")
	file, err := os.Create(path)
	require.NoError(t, err)
	require.NoError(t, write(file))
	require.NoError(t, file.Close())
	return visit(t, in, (&url.URL{Scheme: "file", Path: path}).String())
}

// visit opens an address in a new browser tab. When the test ends, it requires that the browser has reported no errors and has loaded no
// other file.
func visit(t *testing.T, in context.Context, address string) *browser.Tab {
	t.Helper()
	p := browser.NewTab(t, in)
	p.Do(chromedp.Navigate(address))
	t.Cleanup(func() {
		file, _, _ := strings.Cut(address, "#")
		require.Empty(t, p.Problems(), "the browser's complaints")
		require.Equal(t, []string{file}, p.Requests(), "the page loads nothing but itself")
	})
	return p
}

// text is the text of the first element that a selector finds.
func text(p *browser.Tab, selector string) string {
	p.Helper()
	return browser.Eval[string](p, fmt.Sprintf("document.querySelector(%q).textContent", selector))
}

// visibleSeconds returns how many seconds of the run the timeline shows. It also defines the JavaScript function rangeLength, which returns
// the same number, for later use in the page.
func visibleSeconds(p *browser.Tab) float64 {
	p.Helper()
	return browser.Eval[float64](p, `(window.rangeLength = () => {
		const [from, to] = document.querySelector("[data-is=range]").textContent.split(" to ").map(parseFloat);
		return +(to - from).toFixed(3);
	})()`)
}

// center returns the window coordinates of the middle of the first element that matches a selector.
func center(p *browser.Tab, selector string) (x, y float64) {
	p.Helper()
	at := browser.Eval[[]float64](p,
		fmt.Sprintf("(r => [r.left + r.width / 2, r.top + r.height / 2])(document.querySelector(%q).getBoundingClientRect())", selector))
	return at[0], at[1]
}

func number(n float64) string { return strconv.FormatFloat(n, 'f', -1, 64) }

// focusSeconds returns the length in seconds of the period around the fault to which the timeline of sample.HungLeader zooms.
func focusSeconds(t *testing.T) float64 {
	t.Helper()
	from, to, ok := lanes.Focus(sample.HungLeader())
	require.True(t, ok)
	return (to - from) / 1000
}

func click(selector string) chromedp.Action[chromedp.Void] {
	return chromedp.Click(chromedp.CSS(selector))
}

func focusOn(selector string) chromedp.Action[chromedp.Void] {
	return chromedp.Focus(chromedp.CSS(selector))
}

// runJS runs an expression of JavaScript for its effect.
func runJS(expression string) chromedp.Action[chromedp.Void] {
	return chromedp.Evaluate[chromedp.Void](expression)
}

// leftButton makes a mouse event use the left button.
func leftButton(p *input.DispatchMouseEventParams) { p.Button, p.Buttons = input.MouseButtonLeft, 1 }
