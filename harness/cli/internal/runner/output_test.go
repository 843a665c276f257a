package runner

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestChildOutputIsBounded(t *testing.T) {
	for _, line := range []string{"an ordinary line", "recovered from a panic: again"} {
		o := newChildOutput()
		fmt.Fprint(o, strings.Repeat(line+"\n", maxOutput/2))
		require.Less(t, len(o.finish()), maxOutput+100, line)
	}
}

func TestCrashIsExplainedAfterMuchOutput(t *testing.T) {
	const (
		// flood prints 3 MB, which is more than is kept.
		flood  = `yes 'connected to postgres://app:sesame@db/orders' | head -n 70000; `
		stack  = `\n\ngoroutine 9 [running] {stormwatch: "manager 1"}:\nexample.com/shop.Open()\n\t/src/shop.go:7 +0x1d\n\n`
		secret = "postgres://app:sesame@db/orders"
		masked = "postgres://***@db/orders"
	)
	for name, c := range map[string]struct{ script, want string }{
		"a panic": {
			`echo 'panic: recovered'; ` + flood + `printf 'panic: ` + secret + stack + `'; exit 2`,
			"panic: " + masked + ", in shop.Open (shop.go:7)",
		},
		"a fatal error that is followed by many stacks": {
			flood + `printf 'fatal error: concurrent map writes` + stack + `'; ` + flood + `exit 2`,
			"fatal error: concurrent map writes, in shop.Open (shop.go:7)",
		},
		"an endless loop": {
			flood + `printf 'fatal error: endless loop` + stack + `panic: fatal error: endless loop\n'; exit 2`,
			"fatal error: endless loop, in shop.Open (shop.go:7)",
		},
		"an exit after a line without a newline": {flood + `printf 'lost ` + secret + `'; exit 1`, "its last output: lost " + masked},
		"a signal":                               {flood + `printf 'SIGABRT: abort` + stack + `'; exit 2`, "died: SIGABRT: abort"},
	} {
		r := scriptedWorker(t, c.script).Run(t.Context(), Spec{Engine: Engine{Kind: Embedded}, Client: Client{Name: "shop"}})
		require.Contains(t, r.String(), c.want, name)
		require.NotContains(t, r.String(), "sesame", name)
	}
}
