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

	// The views omit the key that no setup has written.
	printViews := func(form string) string {
		return viewFunctions + `entries() { printf '{"/shop/db": "%s"}' "$(value)"; }; while :; do ` + form + "; sleep 0.05; done"
	}
	for name, e := range map[string]harness.Exec{
		"keys":  {Command: printViews("keys")},
		"facts": {Command: printViews("facts")},
		"probe": {
			Command: viewFunctions + "while :; do value >{dir}/next; mv {dir}/next {dir}/value; sleep 0.05; done",
			Probe:   "cat {dir}/value",
		},
	} {
		t.Run(name, func(t *testing.T) { requireCorrectView(t, "password=hunter2 pool={id}", "hunter2", e) })
	}
}
