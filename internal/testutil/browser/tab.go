package browser

import (
	"context"
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/chromedp/cdproto/log"
	"github.com/chromedp/cdproto/network"
	"github.com/chromedp/cdproto/runtime"
	"github.com/chromedp/chromedp"
	"github.com/stretchr/testify/require"
)

// Tab is a browser tab, with its logged problems and its requests.
type Tab struct {
	testing.TB
	// Context is for use with package chromedp.
	Context context.Context

	mu       sync.Mutex // guards the fields below, which handleEvent writes
	problems []string
	requests []string
}

// NewTab opens a tab that is closed when the test ends.
func NewTab(t testing.TB, browser context.Context) *Tab {
	p := &Tab{TB: t}
	ctx, end := chromedp.NewContext(browser, chromedp.WithListener(p.handleEvent))
	t.Cleanup(end)
	p.Context = ctx
	return p
}

func (t *Tab) handleEvent(event any) {
	t.mu.Lock()
	defer t.mu.Unlock()
	switch e := event.(type) {
	case *log.EventEntryAdded:
		t.problems = append(t.problems, e.Entry.Text)
	case *runtime.EventExceptionThrown:
		t.problems = append(t.problems, e.ExceptionDetails.Text)
	case *runtime.EventConsoleAPICalled:
		t.problems = append(t.problems, fmt.Sprint("console.", e.Type))
	case *network.EventRequestWillBeSent:
		t.requests = append(t.requests, e.Request.URL)
	}
}

// Problems returns the browser's log entries, exceptions and console calls since the last call.
func (t *Tab) Problems() []string {
	t.mu.Lock()
	defer t.mu.Unlock()
	problems := t.problems
	t.problems = nil
	return problems
}

// Requests returns the URLs that the tab has requested.
func (t *Tab) Requests() []string {
	t.mu.Lock()
	defer t.mu.Unlock()
	return append([]string(nil), t.requests...)
}

// Do carries out actions.
func (t *Tab) Do(actions ...chromedp.Action[chromedp.Void]) {
	t.Helper()
	require.NoError(t, chromedp.Do(t.Context, actions...))
}

// WaitFor waits until a JavaScript expression is true. It fails the test after half a minute.
func (t *Tab) WaitFor(expression string) {
	t.Helper()
	t.Do(chromedp.Poll[chromedp.Void](expression, chromedp.WithPollingTimeout(30*time.Second)))
}

// Eval evaluates a JavaScript expression.
func Eval[T any](p *Tab, expression string) T {
	p.Helper()
	value, err := chromedp.Run(p.Context, chromedp.Evaluate[T](expression))
	require.NoError(p, err, expression)
	return value
}
