package schedule

import (
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestOnlySlowClientsGetLongerFaults(t *testing.T) {
	const slow = 4 * time.Minute
	outlasting := 0
	for seed := range uint64(100) {
		usual := Draw(seed, Space{})
		require.Equal(t, usual.String(), Draw(seed, Space{Limit: 35 * time.Second}).String())
		require.Equal(t, usual.String(), Draw(seed, Space{Limit: time.Hour}).String())

		stretched := Draw(seed, Space{Limit: slow})
		require.NoError(t, stretched.Check())
		require.Equal(t, usual.About, stretched.About)
		if slices.ContainsFunc(stretched.Steps, func(s Step) bool { return s.For > slow }) {
			outlasting++
		}
	}
	require.Greater(t, outlasting, 25)
}
