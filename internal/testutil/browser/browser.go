// Package browser starts the headless browser in which tests open Stormwatch's HTML pages. Begin reading at [Start].
package browser

import (
	"context"
	"testing"

	"github.com/chromedp/chromedp"
	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/internal/testutil"
)

// names are the names under which Chromium is installed.
var names = []string{
	"chromium", "chromium-browser", "google-chrome-stable", "google-chrome", "chrome", "headless-shell",
	"chromium-headless-shell",
}

// Start starts a headless browser that is closed when the test ends. If no browser is installed, the test is skipped or fails; see
// [testutil.NeedTool].
func Start(t testing.TB) context.Context {
	t.Helper()
	path := testutil.NeedTool(t, names...)
	options := append(chromedp.DefaultExecAllocatorOptions[:],
		chromedp.ExecPath(path), chromedp.NoSandbox, chromedp.DisableGPU, chromedp.WindowSize(1300, 1000))
	ctx, cancel := chromedp.NewExecAllocator(t.Context(), options...)
	t.Cleanup(cancel)
	ctx, end := chromedp.NewContext(ctx)
	t.Cleanup(end)
	require.NoError(t, chromedp.Do(ctx), "start %s", path)
	return ctx
}
