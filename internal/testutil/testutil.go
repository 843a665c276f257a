// Package testutil has helpers that the tests of several packages share. Only tests may import it. Begin reading at tier.go, which decides
// which tests run.
package testutil

import (
	"errors"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	_ "github.com/stormwatch/stormwatch/internal/testutil/invariant" // checks every run of the test binary
)

// SkipIfShort skips a test under -short. Use it for a test that takes more than a fraction of a second.
func SkipIfShort(t testing.TB) {
	t.Helper()
	if testing.Short() {
		t.Skip("-short leaves out slow tests")
	}
}

// Timeout is how long a test waits for something that must happen. It is not a measurement: it is long, for slow machines.
const Timeout = 20 * time.Second

// pollInterval is how often Eventually checks its condition.
const pollInterval = 5 * time.Millisecond

// waitBudget is a test's remaining waiting time. A gap between two polls counts as a few intervals at most: while the process gets no CPU,
// the awaited event cannot happen either.
type waitBudget time.Duration

// spend deducts the time between two polls.
func (b *waitBudget) spend(between time.Duration) { *b -= waitBudget(min(between, 20*pollInterval)) }

// Eventually waits for a condition, and on timeout fails the test with the description what. It waits for Timeout, not counting time when
// the process was stalled.
func Eventually(t testing.TB, what string, condition func() bool) {
	t.Helper()
	left, last := waitBudget(Timeout), time.Now()
	for !condition() {
		require.Positive(t, left, "timed out waiting for %s", what)
		<-time.After(pollInterval)
		left.spend(time.Since(last))
		last = time.Now()
	}
}

// FullDisk is a writer that fails once its room is used up.
type FullDisk struct{ Room int }

func (d *FullDisk) Write(b []byte) (int, error) {
	if d.Room -= len(b); d.Room < 0 {
		return 0, errors.New("disk full")
	}
	return len(b), nil
}
