//go:build unix

package programtest

import (
	"testing"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/internal/testutil"
)

func TestSecretInWriteKeepsViewsComparable(t *testing.T) {
	testutil.Long(t)
	t.Parallel()

	// Redefine the shell function entries to print only /shop/db, because this test has no setup command that writes a second key.
	printViews := func(form string) string {
		return viewFunctions + `entries() { printf '{"/shop/db": "%s"}' "$(value)"; }; while :; do ` + form + "; sleep 0.05; done"
	}
	for name, e := range map[string]harness.Exec{
		"hides the password and passes when the program prints a view of keys": {
			Command: printViews("keys"),
		},
		"hides the password and passes when the program prints a view of named entries": {
			Command: printViews("facts"),
		},
		"hides the password and passes when a probe command prints the value": {
			Command: viewFunctions + "while :; do value >{dir}/next; mv {dir}/next {dir}/value; sleep 0.05; done",
			Probe:   "cat {dir}/value",
		},
	} {
		t.Run(name, func(t *testing.T) { requireCorrectView(t, "password=hunter2 pool={id}", "hunter2", e) })
	}
}
