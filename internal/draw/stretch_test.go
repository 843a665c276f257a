package draw

import (
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/harness/schedule"
)

func TestOnlySlowClientsGetLongerFaults(t *testing.T) {
	const slow = 4 * time.Minute
	outlasting := 0
	for seed := range uint64(100) {
		usual := Schedule(seed, Space{})
		require.Equal(t, usual.String(), Schedule(seed, Space{Limit: 35 * time.Second}).String())
		require.Equal(t, usual.String(), Schedule(seed, Space{Limit: time.Hour}).String())

		stretched := Schedule(seed, Space{Limit: slow})
		require.NoError(t, stretched.Check())
		require.Equal(t, usual.About, stretched.About)
		if slices.ContainsFunc(stretched.Steps, func(s schedule.Step) bool { return s.For > slow }) {
			outlasting++
		}
	}
	require.Greater(t, outlasting, 25)
}
