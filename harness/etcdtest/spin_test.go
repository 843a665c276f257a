package etcdtest

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestRequestsExtendLimitOfBusyLoop(t *testing.T) {
	limitAt := func(requestsUntil time.Duration, known bool) time.Duration {
		var s standstill
		for s.limitReached(known) == 0 {
			s.add(time.Second, s.work < requestsUntil)
		}
		return s.work
	}
	require.Equal(t, 30*time.Second, limitAt(0, false))
	require.Equal(t, time.Second, limitAt(0, true))
	require.Equal(t, 80*time.Second, limitAt(50*time.Second, false))
	require.Equal(t, 2*time.Minute, limitAt(time.Hour, true))
}
