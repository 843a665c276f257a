package delivery

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestReadsDuringProbeBeginNoPoll(t *testing.T) {
	for prompted, follows := range map[bool]bool{false: true, true: false} {
		l, key := New(), Range{Key: "/cluster/info"}
		l.SetProbing(prompted)
		for i := range 2 * minPollReads {
			l.Advance(time.Duration(i)*time.Second, 0, true)
			l.recordPoll(1, key, key, 0)
		}
		require.Equal(t, follows, len(l.Follows) > 0)
	}
}
