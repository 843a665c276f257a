package scenarios_test

import (
	"context"
	"os"
	"os/exec"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/internal/testutil"
	"github.com/stormwatch/stormwatch/scenarios"
)

// packageChannel belongs to no run, so a goroutine that waits for it stops virtual time.
var packageChannel = make(chan struct{})

func TestWaitOutsideTheRunEndsTheTest(t *testing.T) {
	testutil.Long(t)
	if os.Getenv(userTestVariable) != "" {
		waits := harness.NewClient("mine", func(context.Context, *clientv3.Client) error {
			<-packageChannel
			return nil
		}, harness.Keys(nil))
		scenarios.Test(t, waits, scenarios.Options{Scenarios: []string{"request-faults", "leader-moved", "leader-killed"}})
		return
	}

	// The timeout is shorter than the engine's own wait for virtual time, and the test must give the reason all the same.
	child := exec.CommandContext(t.Context(), os.Args[0], "-test.run=^"+t.Name()+"$", "-test.timeout=30s")
	child.Env = append(os.Environ(), userTestVariable+"=yes")
	output, err := child.CombinedOutput()
	text := string(output)
	require.Error(t, err, text)
	require.Equal(t, 1, strings.Count(text, "create the channel each time that your code starts"), text)
	require.Contains(t, text, "omitted (leader-moved, leader-killed): not run, since the client has stopped virtual time in request-faults")
	require.NotContains(t, text, "test timed out")
}
