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

	mu       sync.Mutex // guards what follows, which the listener of the browser's events writes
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

func (p *Tab) handleEvent(event any) {
	p.mu.Lock()
	defer p.mu.Unlock()
	switch e := event.(type) {
	case *log.EventEntryAdded:
		p.problems = append(p.problems, e.Entry.Text)
	case *runtime.EventExceptionThrown:
		p.problems = append(p.problems, e.ExceptionDetails.Text)
	case *runtime.EventConsoleAPICalled:
		p.problems = append(p.problems, fmt.Sprint("console.", e.Type))
	case *network.EventRequestWillBeSent:
		p.requests = append(p.requests, e.Request.URL)
	}
}

// Problems returns the browser's log entries, exceptions and console calls since the last call.
func (p *Tab) Problems() []string {
	p.mu.Lock()
	defer p.mu.Unlock()
	problems := p.problems
	p.problems = nil
	return problems
}

// Requests returns the addresses that the tab has asked for.
func (p *Tab) Requests() []string {
	p.mu.Lock()
	defer p.mu.Unlock()
	return append([]string(nil), p.requests...)
}

// Do carries out actions.
func (p *Tab) Do(actions ...chromedp.Action[chromedp.Void]) {
	p.Helper()
	require.NoError(p, chromedp.Do(p.Context, actions...))
}

// WaitFor waits until a JavaScript expression is true. It fails the test after half a minute.
func (p *Tab) WaitFor(expression string) {
	p.Helper()
	p.Do(chromedp.Poll[chromedp.Void](expression, chromedp.WithPollingTimeout(30*time.Second)))
}

// Eval evaluates a JavaScript expression.
func Eval[T any](p *Tab, expression string) T {
	p.Helper()
	value, err := chromedp.Run(p.Context, chromedp.Evaluate[T](expression))
	require.NoError(p, err, expression)
	return value
}
