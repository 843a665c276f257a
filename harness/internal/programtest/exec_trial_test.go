//go:build linux

package programtest

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/embedded"
	"github.com/stormwatch/stormwatch/harness/record"
	"github.com/stormwatch/stormwatch/harness/schedule"
	"github.com/stormwatch/stormwatch/internal/testutil"
)

const refillVariable = "STORMWATCH_TEST_REFILL"

// TestRefillingProgram is a program that caches /shop/ and runs in a child process. The file "filled" exists while its cache is filled.
func TestRefillingProgram(t *testing.T) {
	args := strings.Split(os.Getenv(refillVariable), "@")
	if len(args) != 3 {
		t.Skip("this process was not started as a program")
	}
	mode := args[0]
	file := filepath.Join(args[2], "filled")
	c, err := clientv3.New(clientv3.Config{Endpoints: strings.Split(args[1], ",")})
	require.NoError(t, err)

	expiry := time.AfterFunc(time.Hour, func() { _ = os.Remove(file) })
	fill := func() {
		require.NoError(t, os.WriteFile(file, nil, 0o600))
		if mode == "needs-events" {
			// This mode treats the keys as heartbeats, so its cache expires after 5 s without an event.
			expiry.Reset(5 * time.Second)
		}
	}
	read := func() {
		_, err := c.Get(t.Context(), "/shop/", clientv3.WithPrefix())
		for err != nil {
			_, err = c.Get(t.Context(), "/shop/", clientv3.WithPrefix())
		}
	}

	for first := true; ; first = false {
		events := c.Watch(t.Context(), "/shop/", clientv3.WithPrefix())
		switch {
		case mode == "reads-again", first:
			read()
			fill()
		case mode == "has-defaults":
			fill()
		}

		for response := range events {
			if len(response.Events) > 0 {
				fill()
			}
		}
		require.NoError(t, os.RemoveAll(file))
	}
}

func runRefillTrial(t *testing.T, text string, p harness.Exec, mode string) *harness.Result {
	t.Helper()
	t.Parallel()

	s, err := schedule.Parse(text)
	require.NoError(t, err)
	p.Command = fmt.Sprintf("%s=%s@{alpha}@{dir} %s -test.run '^TestRefillingProgram$'", refillVariable, mode, testBinary)
	p.Probe = "test -e {dir}/filled"
	p.Workloads = []*harness.Workload{harness.Keys(shopKeys)}
	c := p.Candidate()
	c.Within.Any = 10 * time.Second

	return harness.Repeat(t, func() *harness.Result {
		return harness.Execute(t.Context(), embedded.Engine{}, s.Scenario("a-test"), c, harness.Options{})
	})
}

func TestRewritesDoNotRepairAProgram(t *testing.T) {
	testutil.Nightly(t)
	for mode, want := range map[string]record.Outcome{
		"reads-once":   record.Failed,
		"reads-again":  record.Passed,
		"has-defaults": record.Passed,
		"needs-events": record.Passed,
	} {
		t.Run(mode, func(t *testing.T) {
			r := runRefillTrial(t, "trial running; CompactWatch(alpha, 1, Watch)", harness.Exec{}, mode)
			require.Equal(t, want, r.Outcome, r)
			require.NotContains(t, r.String(), "no new update", "none was written")
			require.Equal(t, 10*time.Second, r.Bound)
		})
	}
}

func TestStartupTrialAddsTheTimeToStart(t *testing.T) {
	testutil.Nightly(t)
	r := runRefillTrial(t, "trial startup; StallRead(alpha, 1, Range)", harness.Exec{Ready: 2 * time.Minute}, "reads-again")
	require.Equal(t, record.Passed, r.Outcome, r)
	require.Greater(t, r.Record.Trial.Limit, 2*time.Minute)
	require.Equal(t, 10*time.Second, r.Bound)
}
