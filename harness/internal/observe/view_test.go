package observe

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/harness/bound"
	"github.com/stormwatch/stormwatch/harness/internal/cluster"
	"github.com/stormwatch/stormwatch/harness/internal/run"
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
