package diagnosis

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/harness/record"
)

func TestDialToDeadMemberDoesNotHang(t *testing.T) {
	scope := record.Scope{Cluster: "alpha"}
	scope.Touch("m1", record.Crippled|record.Unreachable|record.Silent)
	r := record.Empty()
	r.End = second(300)
	r.Faults = []record.Fault{{From: second(5), To: second(200), Scope: scope}}
	v := record.Verdict{Cluster: "alpha", At: second(220)}
	require.True(t, dialMayHaveHung(newFailure(r, v)))

	r.Beliefs = []record.Belief{{At: second(5), Cluster: "alpha", Member: "m1", Down: true}}
	require.False(t, dialMayHaveHung(newFailure(r, v)))
}
