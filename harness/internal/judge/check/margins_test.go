package check

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/harness/record"
)

func TestMarginsReportUsedShareOfBounds(t *testing.T) {
	margin := func(r *record.Record, bound string) float64 {
		for _, m := range Margins(r) {
			if m.Bound == bound {
				return m.Used
			}
		}
		return -1
	}
	calm := run(steady("alpha", 1, 49, 0.1))
	require.InDelta(t, 0.05, margin(calm, "calm"), 1e-9, "0.1 of 2 s")
	require.InDelta(t, -1, margin(calm, "recovery, hung leader"), 1e-9, "nothing was put to the test")

	hung := run(steady("alpha", 1, 20, 0.1), hang("alpha", 20, -1), seen("alpha", 21, 3, "b1", "x"), steady("alpha", 25, 49, 0.15))
	require.InDelta(t, 0.075, margin(hung, "calm"), 1e-9, "what was allowed during the recovery does not count")
	require.InDelta(t, 0.5, margin(hung, "recovery, hung leader"), 1e-9, "4 of 8 s")

	closed := run(steady("alpha", 1, 49, 0.1))
	closed.ManagerClosed = closed.ManagerClose + closed.Bounds().Close()/2
	require.InDelta(t, 0.5, margin(closed, "Close"), 1e-9)
}

func TestMissedRecoveryExceedsItsBound(t *testing.T) {
	before := steady("alpha", 1, 20, 0.1)
	late := seen("alpha", 21, 15, "b1", "x")

	for name, r := range map[string]*record.Record{
		"reports a late recovery from one fault":  run(before, hang("alpha", 20, -1), late),
		"reports a late recovery from two faults": run(before, hang("alpha", 20, -1), hang("alpha", 20, -1), late),
	} {
		require.Contains(t, Margins(r), Margin{"recovery, hung leader", 2}, "%s: 16 of 8 s", name)
	}
}

func TestHungCloseIsOverItsBound(t *testing.T) {
	r := run(steady("alpha", 1, 20, 0.1))
	r.ManagerClose = r.End - 2*r.Bounds().Close()
	r.ManagerClosed = -1
	require.Contains(t, Margins(r), Margin{"Close", 2})
}
