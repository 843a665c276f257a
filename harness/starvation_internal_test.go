package harness

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/harness/bound"
	"github.com/stormwatch/stormwatch/harness/internal/model/disruption"
	"github.com/stormwatch/stormwatch/harness/record"
)

func TestOutageWithoutFaultIsStarvation(t *testing.T) {
	for _, test := range []struct {
		name, faulty  string
		outage, write time.Duration
		want          int
	}{
		{"blames the machine for a long outage with slow writes and no fault", "alpha", 7 * time.Second, time.Second, 1},
		{"does not blame the machine if the cluster has a fault", "beta", 7 * time.Second, time.Second, 0},
		{"does not blame the machine for an outage as short as an election", "alpha", 2 * time.Second, time.Second, 0},
		{"does not blame the machine if the workload's writes stay fast", "alpha", 7 * time.Second, time.Millisecond, 0},
	} {
		const began = 5 * time.Second
		r := record.Empty()
		r.Timing = bound.Compressed()
		r.End = time.Minute
		r.Clusters = []record.Cluster{{Name: "alpha"}, {Name: "beta"}}
		r.Faults = []record.Fault{{From: time.Second, To: -1, Scope: record.Scope{Cluster: test.faulty}}}
		r.Commits = []record.Commit{{Cluster: "beta", Begun: began, At: began + test.write}}
		r.ControlReads = []disruption.ControlRead{
			{Cluster: "beta", Sent: began, Answered: -1},
			{Cluster: "beta", Sent: began + test.outage, Answered: began + test.outage},
		}

		require.Len(t, outagesWithoutFault(r), test.want, test.name)
	}
}
