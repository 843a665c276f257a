package shrink

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/record"
)

func TestRecordedScheduleHasEachStepOnce(t *testing.T) {
	const s = time.Second

	r := record.Empty()
	r.ManagerReady = s
	r.End = 31 * s
	r.Clusters = []record.Cluster{{Name: "alpha"}}
	r.Tenures = []record.Tenure{{Cluster: "alpha", To: -1}}
	r.Leaders = []record.Leader{{Cluster: "alpha", Member: "m2"}, {At: s, Cluster: "alpha"}}
	r.Watches = []record.Watch{{Cluster: "alpha", Member: "m2", Closed: s}}
	r.TargetChanges = []record.TargetChange{{Cluster: "alpha", At: 8 * s}}
	r.Faults = []record.Fault{
		{Text: "Kill(alpha/m2)", From: s, To: 6 * s},
		{Text: "RollingRestart(alpha)", From: 11 * s, To: 14 * s},
		{Text: "Restart(alpha/m1)", From: 11 * s, To: 12 * s},
	}

	got, err := FromRecord([]harness.Spec{{Name: "alpha", Members: 3}}, r)
	require.NoError(t, err)
	require.Equal(t,
		"cluster alpha 3; watch alpha/leader; 0s for 5s Kill(alpha/leader); 7s Apply(alpha); 10s RollingRestart(alpha); until 30s",
		got.Line())
}
