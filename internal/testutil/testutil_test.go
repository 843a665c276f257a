package testutil

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestStallBarelyReducesWaitBudget(t *testing.T) {
	left := waitBudget(Timeout)
	left.spend(Timeout)
	require.Equal(t, waitBudget(Timeout-20*pollInterval), left)
	left.spend(pollInterval)
	require.Equal(t, waitBudget(Timeout-21*pollInterval), left)
	for left > 0 {
		left.spend(2 * pollInterval)
	}
	require.LessOrEqual(t, time.Duration(left), time.Duration(0))
}
