package harness_test

import (
	"context"
	"errors"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/fault"
	"github.com/stormwatch/stormwatch/harness/internal/counters"
	"github.com/stormwatch/stormwatch/harness/record"
	"github.com/stormwatch/stormwatch/harness/virtual"
)

// plain returns the simplest manager: it follows the counters with one ordinary watch, and does nothing to detect faults.
func plain() harness.Candidate { return counters.Watching() }

// wrapPlain returns the candidate of [plain], with each of its managers wrapped by alter.
func wrapPlain(alter func(harness.Manager) harness.Manager) harness.Candidate {
	c := plain()
	c.New = func(s harness.Setup) (harness.Manager, error) {
		m, err := plain().New(s)
		return alter(m), err
	}
	return c
}

var (
	oneMember    = []harness.Spec{{Name: "alpha", Members: 1}}
	threeMembers = []harness.Spec{{Name: "alpha", Members: 3}}
)

// execute runs body as a scenario in virtual time, and returns the result.
func execute(t *testing.T, clusters []harness.Spec, c harness.Candidate, body func(*harness.World)) *harness.Result {
	t.Helper()
	s := harness.Scenario{Name: "a-test", Clusters: clusters, Body: body}
	return harness.Execute(t.Context(), virtual.New(t, 1), s, c, harness.Options{Seed: 1})
}

// requireFailure requires that only the given check has failed, and returns the evidence of its first verdict.
func requireFailure(t *testing.T, r *harness.Result, checkName string) string {
	t.Helper()
	require.Equal(t, record.Failed, r.Outcome, r.String())
	require.Equal(t, []string{checkName}, r.FailedChecks(), r.String())
	return r.Failed()[0].Evidence
}

func startManager(w *harness.World) { w.StartManager() }

func TestPlainManagerPassesWithoutFaults(t *testing.T) {
	r := execute(t, threeMembers, plain(), startManager)
	require.Equal(t, record.Passed, r.Outcome, r.String())
}

// viewStub wraps a manager and replaces its View method.
type viewStub struct {
	harness.Manager
	view func(cluster string) (harness.View, bool)
}

func (v viewStub) View(cluster string) (harness.View, bool) { return v.view(cluster) }

func TestBlockingViewIsReported(t *testing.T) {
	var once sync.Once
	never := make(chan struct{})
	c := wrapPlain(func(m harness.Manager) harness.Manager {
		return viewStub{m, func(cluster string) (harness.View, bool) {
			once.Do(func() { never = make(chan struct{}) })
			<-never
			return harness.View{}, false
		}}
	})
	r := execute(t, oneMember, c, startManager)
	require.Equal(t, record.Failed, r.Outcome, r.String())
	require.Equal(t, []string{"honesty", "leaks"}, []string{r.Failed()[0].Check, r.Failed()[1].Check}, r.String())
	require.Contains(t, r.Failed()[0].Evidence, "View has not answered after 1s, allowed 5ms")
	require.Contains(t, r.Failed()[1].Evidence, "goroutine: ")
}

func TestPanicInViewIsReported(t *testing.T) {
	c := wrapPlain(func(m harness.Manager) harness.Manager {
		return viewStub{m, func(string) (harness.View, bool) { panic("at the disco") }}
	})
	require.Contains(t, requireFailure(t, execute(t, oneMember, c, startManager), "honesty"),
		"View panicked: at the disco, in github.com/stormwatch/stormwatch/harness_test.TestPanicInViewIsReported")
}

// closeStub wraps a manager and replaces its Close method.
type closeStub struct {
	harness.Manager
	onClose func() error
}

func (c closeStub) Close() error { return c.onClose() }

func TestPanicInCloseIsReported(t *testing.T) {
	c := wrapPlain(func(m harness.Manager) harness.Manager {
		return closeStub{m, func() error { _ = m.Close(); panic("at the disco") }}
	})
	require.Contains(t, requireFailure(t, execute(t, oneMember, c, startManager), "honesty"), "Close panicked: at the disco")
}

func TestFailingConstructorIsReported(t *testing.T) {
	c := plain()
	c.New = func(harness.Setup) (harness.Manager, error) { return nil, nil }
	require.Contains(t, requireFailure(t, execute(t, oneMember, c, startManager), "start"),
		"New: it returned neither a manager nor an error")
	c.New = func(harness.Setup) (harness.Manager, error) { return nil, errors.New("no licence") }
	require.Contains(t, requireFailure(t, execute(t, oneMember, c, startManager), "start"), "New: no licence")
	c.New = func(harness.Setup) (harness.Manager, error) { panic("no licence") }
	require.Contains(t, requireFailure(t, execute(t, oneMember, c, startManager), "start"), "New: panicked: no licence")
}

func TestIgnoredEventsAreBlamedOnClient(t *testing.T) {
	c := counters.Watching()
	c.New = harness.Mirror{Follow: func(ctx context.Context, client *clientv3.Client, publish func(harness.View)) error {
		began := time.Now()
		return counters.Watch(ctx, client, func(v harness.View) {
			if time.Since(began) < 10*time.Second {
				publish(v)
			}
		})
	}}.New
	r := execute(t, threeMembers, c, func(w *harness.World) {
		w.StartManager()
		w.Sleep(20 * time.Second)
	})
	require.Equal(t, "freshness", r.FailedChecks()[0], r.String())
	require.Regexp(t, `^the view of alpha was .* old, .* more than allowed: `+
		`etcd delivered the update at \S+s, but it was not shown\n`, r.Failed()[0].Evidence)
}

func TestMirrorKeepsViewWhileEndpointsChange(t *testing.T) {
	c := counters.Watching()
	c.New = harness.Mirror{Follow: func(ctx context.Context, client *clientv3.Client, publish func(harness.View)) error {
		if err := wait(ctx, time.Second); err != nil {
			return err
		}
		return counters.Watch(ctx, client, publish)
	}}.New
	r := execute(t, threeMembers, c, func(w *harness.World) {
		alpha := w.Cluster("alpha")
		w.StartManager()
		w.Sleep(5 * time.Second) // etcd accepts a new member only after all members have been connected for 5 s
		w.Inject(fault.AddMember(alpha))
		w.Manage(alpha)
		w.RequireFresh(alpha)
	})
	require.Equal(t, record.Passed, r.Outcome, r.String())
	for i, v := range r.Record.Views {
		require.False(t, i > 0 && len(v.Changes) > 0 && v.Changes[0].Value == "", "the view lost %v at %v", v.Changes, v.At)
	}
}
