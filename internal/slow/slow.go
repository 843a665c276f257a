// Package slow marks the tests that go test -short leaves out.
package slow

import "testing"

// Test skips a test under -short. Use it for a test that takes more than a fraction of a second.
func Test(t testing.TB) {
	t.Helper()
	if testing.Short() {
		t.Skip("-short leaves out slow tests")
	}
}
