package observe

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/harness/bound"
	"github.com/stormwatch/stormwatch/harness/internal/etcd/cluster"
	"github.com/stormwatch/stormwatch/harness/internal/model/run"
	"github.com/stormwatch/stormwatch/harness/record"
)

// Polling a manager that pushes its views only checks the answer. Its view is what it pushed, whatever it does to its map meanwhile.
func TestPollDoesNotRerecordPushedView(t *testing.T) {
	r := run.New(t.Context(), "", bound.Production(), 0)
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
		"its View":           {Manager{View: slowView}, true},
		"the harness's View": {Manager{View: slowView, Internal: true}, false},
		"the claims after it": {Manager{
			View:   func(string) (Sample, bool) { return Sample{}, true },
			Claims: func(string) ([]Claim, time.Duration) { <-time.After(3 * time.Second); return nil, 0 },
		}, false},
	} {
		synctest.Test(t, func(t *testing.T) {
			r := run.New(t.Context(), "", bound.Outside(), 0)
			test.manager.Do = func(f func()) { f() }
			o := Begin(r, r.Recorder, "alpha", test.manager)
			<-time.After(5 * time.Second)
			o.End()
			r.End()
			<-time.After(time.Minute) // the last call returns
			require.Equal(t, test.blamed, len(r.Recorder.Finish().Answers) > 0, name)
			require.Equal(t, test.manager.Internal, r.TakeDelay() == 3*time.Second, name)
		})
	}
}

func slowView(string) (Sample, bool) {
	<-time.After(3 * time.Second)
	return Sample{}, true
}
