package observe

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/harness/bound"
	"github.com/stormwatch/stormwatch/harness/internal/etcd/cluster"
	"github.com/stormwatch/stormwatch/harness/internal/model/runstate"
	"github.com/stormwatch/stormwatch/harness/record"
)

// If a manager pushes its views, the harness polls it only to check that it responds. The record keeps the view that was pushed, even if
// the manager has since modified the map.
func TestPollDoesNotRerecordPushedView(t *testing.T) {
	r := runstate.New(t.Context(), "", bound.Production(), 0)
	o := &Observer{
		run: r, recorder: r.Recorder, cluster: "alpha",
		manager: Manager{Push: func(func(string, Sample)) {}, Kinds: []record.Kind{{Name: "counter"}}},
		facts:   map[record.Subject]string{}, absent: true,
	}

	one := record.Subject{Kind: "counter", Name: "one"}
	facts := cluster.Facts{one: "1"}
	o.Push(Sample{Facts: facts})
	facts[one] = "2"
	o.handleView(Sample{Facts: facts}, true)
	require.Len(t, r.Recorder.Finish().Views, 1)
}

func TestOnlyManagersOwnCodeCanBeSlow(t *testing.T) {
	for name, test := range map[string]struct {
		manager Manager
		blamed  bool
	}{
		"blames the manager when its own View method is slow": {
			Manager{View: slowView}, true,
		},
		"does not blame the manager when a View function of the harness is slow": {
			Manager{View: slowView, Internal: true}, false,
		},
		"does not blame the manager when only reading its lock claims is slow": {Manager{
			View:   func(string) (Sample, bool) { return Sample{}, true },
			Claims: func(string) ([]Claim, time.Duration) { <-time.After(3 * time.Second); return nil, 0 },
		}, false},
	} {
		synctest.Test(t, func(t *testing.T) {
			r := runstate.New(t.Context(), "", bound.Outside(), 0)
			test.manager.Do = func(f func()) { f() }
			o := Begin(r, r.Recorder, "alpha", test.manager)
			<-time.After(5 * time.Second)
			o.End()
			r.End()
			// Wait until the last slow call has returned, so that no goroutine outlives the test.
			<-time.After(time.Minute)
			require.Equal(t, test.blamed, len(r.Recorder.Finish().Answers) > 0, name)
			require.Equal(t, test.manager.Internal, r.TakeDelay() == 3*time.Second, name)
		})
	}
}

func slowView(string) (Sample, bool) {
	<-time.After(3 * time.Second)
	return Sample{}, true
}
