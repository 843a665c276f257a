package goroutine

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestLiveRuntimeIsUnderstood(t *testing.T) {
	require.NoError(t, CheckRuntime(t))
}

func TestCheckRejectsChangedDump(t *testing.T) {
	for _, c := range []struct{ old, new, want string }{
		{"goroutine ", "task ", "a goroutine's bubble"},
		{"synctest bubble ", "bubble=", "a goroutine's bubble"},
		{`": `, `"=`, "a goroutine's labels"},
		{" in goroutine ", " from ", "who has started a goroutine"},
		{"(durable)", "(idle)", "waits for a channel"},
		{"[sync.Mutex.Lock", "[semacquire", "waits for a mutex"},
	} {
		err := checkRuntime(t, func(dump string) []Info { return Parse(strings.ReplaceAll(dump, c.old, c.new)) })
		require.ErrorContains(t, err, c.want+"; use Go 1.27")
	}
}
