package observe

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/harness/bound"
	"github.com/stormwatch/stormwatch/harness/internal/etcd/cluster"
	"github.com/stormwatch/stormwatch/harness/internal/model/runstate"
	"github.com/stormwatch/stormwatch/harness/record"
)

func TestViewModifiedInPlaceIsRecorded(t *testing.T) {
	one := record.Subject{Kind: "counter", Name: "one"}
	two := record.Subject{Kind: "counter", Name: "two"}

	for name, show := range map[string]func(*Observer, Sample){
		"records each change of a view that the manager pushes": (*Observer).Push,
		"records each change of a view that the harness polls":  func(o *Observer, v Sample) { o.handleView(v, true) },
	} {
		r := runstate.New(t.Context(), "", bound.Production(), 0)
		o := &Observer{run: r, recorder: r.Recorder, manager: Manager{Kinds: []record.Kind{{Name: "counter"}}}, facts: cluster.Facts{}}
		v := Sample{Facts: cluster.Facts{one: "1", {Kind: "ignored"}: "1"}}
		show(o, v)

		v.Facts[one] = "2"
		show(o, v)

		delete(v.Facts, one)
		v.Facts[two] = "1"
		show(o, v)

		v.Facts[two] = ""
		show(o, v)
		show(o, v)

		var recorded [][]record.Change
		for _, view := range r.Recorder.Finish().Views {
			recorded = append(recorded, view.Changes)
		}
		require.Equal(t, [][]record.Change{
			{{Subject: one, Value: "1"}},
			{{Subject: one, Value: "2"}},
			{{Subject: one}, {Subject: two, Value: "1"}},
			{{Subject: two}},
		}, recorded, name)
	}
}
