package testutil

import "testing"

// Stalled ends a test whose real-time run could not be judged, even after repetitions, because of scheduling delays on the machine. The
// quick tests must pass on an overloaded machine, so it skips the test with the reason. In CI and in the other tiers, it fails the test.
func Stalled(t testing.TB, reason string) {
	t.Helper()
	if IsCI() || selectedTier() > quick {
		t.Fatalf("not judged: %s", reason)
	}
	t.Skipf("not judged: %s", reason)
}
