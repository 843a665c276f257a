//go:build linux

package programtest

import (
	"fmt"
	"io"
	"net/http"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/stormwatch/stormwatch/fakes/services"
	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/fault"
	"github.com/stormwatch/stormwatch/harness/record"
	"github.com/stormwatch/stormwatch/internal/testutil"
)

const silentVariable = "STORMWATCH_TEST_SILENT"

// TestSilentProgram is a program that prints no view. It runs in a child process.
func TestSilentProgram(t *testing.T) {
	mode, endpoints, ok := strings.Cut(os.Getenv(silentVariable), "@")
	if !ok {
		t.Skip("this process was not started as a program")
	}
	urls := strings.Split(endpoints, ",")
	post := func(url, body string, timeout time.Duration) bool {
		answer, err := (&http.Client{Timeout: timeout}).Post(url, "application/json", strings.NewReader(body))
		if err == nil {
			_, err = io.Copy(io.Discard, answer.Body)
		}
		return err == nil
	}
	const shop = `{"key": "L3Nob3Av", "range_end": "L3Nob3Aw"}`
	switch mode {
	case "watch", "watch-first", "watch-last":
		switch mode {
		case "watch-first":
			urls = urls[:1]
		case "watch-last":
			urls = urls[len(urls)-1:]
		}
		c, err := clientv3.New(clientv3.Config{Endpoints: urls})
		require.NoError(t, err)
		require.NoError(t, watchShop(t.Context(), c))
	case "watch-json":
		post(urls[0]+"/v3/watch", `{"create_request": `+shop+`}`, 0)
	case "watch-services":
		post(urls[0]+"/v3/watch", `{"create_request": {"key": "L3NlcnZpY2VzLw==", "range_end": "L3NlcnZpY2VzMA=="}}`, 0)
		time.Sleep(time.Hour) // this mode never opens another watch after the first has ended
	case "watch-late":
		// After a watch ends, this mode waits for longer than the failover bound before it watches on the next member.
		for member := 0; ; member++ {
			post(urls[member%len(urls)]+"/v3/watch", `{"create_request": {"start_revision": 1, `+shop[1:]+`}`, 0)
			time.Sleep(12 * time.Second)
		}
	case "poll-json":
		member := 0
		for range time.Tick(200 * time.Millisecond) {
			if !post(urls[member]+"/v3/kv/range", shop, 500*time.Millisecond) {
				member = (member + 1) % len(urls)
			}
		}
	}
}

func TestViewlessProgramIsJudgedByDeliveries(t *testing.T) {
	testutil.Long(t)
	t.Parallel()
	for processes, test := range map[string]struct {
		want     record.Outcome
		wantText string
	}{
		"watch-json":      {record.Failed, "freshness: its data from alpha was at least"},
		"poll-json":       {record.Passed, ""},
		"poll-json watch": {record.Failed, "the update reached one of its processes, but not another"},
		"watch-last":      {record.NotJudged, "add --one-endpoint"},
	} {
		t.Run(processes, func(t *testing.T) {
			t.Parallel()
			p := harness.Exec{Command: "wait", Workloads: []*harness.Workload{harness.Keys(shopKeys)}}
			for does := range strings.FieldsSeq(processes) {
				p.Command = fmt.Sprintf("%s=%s@{alpha} %s -test.run '^TestSilentProgram$' & ", silentVariable, does, testBinary) + p.Command
			}
			if test.want == record.NotJudged {
				p.Ready = 5 * time.Second
			}
			s := harness.Scenario{Name: "a-test", Clusters: []harness.Spec{{Name: "alpha", Members: 3}}, Body: func(w *harness.World) {
				alpha := w.Cluster("alpha")
				w.StartManager(harness.WatchOn(alpha.Member("m2")))
				for strings.Contains(processes, "watch") && len(w.Snapshot().Watches) == 0 && w.Elapsed() < time.Minute {
					// Wait for the watch, because the watching process may start later than the polling one.
					w.Sleep(w.Timing().Heartbeat)
				}
				// Under a blackhole the member still sends its watch events, but they never reach the program.
				w.Inject(fault.Blackhole(alpha.Member(harness.RoleWatched))).RequireRecovery(alpha)
			}}
			r := runCompressed(t, s, p)
			require.Equal(t, test.want, r.Outcome, r)
			require.Contains(t, r.String(), test.wantText)
		})
	}
}

func TestUntestedProgramIsSkipped(t *testing.T) {
	testutil.Long(t)
	t.Parallel()
	hang := func(member string) func(*harness.World, *harness.Cluster) {
		return func(w *harness.World, alpha *harness.Cluster) {
			w.Inject(fault.Blackhole(alpha.Member(member))).RequireRecovery(alpha)
		}
	}
	for why, test := range map[string]struct {
		leases, oneEndpoint bool
		body                func(*harness.World, *harness.Cluster)
	}{
		"the client was not using m1":        {body: hang("m1")},
		"no endpoint that works":             {body: hang("m2"), oneEndpoint: true},
		"the program keeps no key under one": {body: hang("m2"), leases: true},
	} {
		t.Run(why, func(t *testing.T) {
			t.Parallel()
			p := harness.Exec{
				Command:   fmt.Sprintf("%s=watch-first@{alpha} %s -test.run '^TestSilentProgram$'", silentVariable, testBinary),
				Workloads: []*harness.Workload{harness.Keys(shopKeys)}, OneEndpoint: test.oneEndpoint,
			}
			s := harness.Scenario{
				Name: "a-test", Clusters: threeMembers, Leases: test.leases, SkipUntested: true,
				Body: func(w *harness.World) {
					w.StartManager(harness.WatchOn(w.Cluster("alpha").Member("m2")))
					test.body(w, w.Cluster("alpha"))
				},
			}
			r := runCompressed(t, s, p)
			require.Equal(t, record.Skipped, r.Outcome, r)
			require.Contains(t, r.Cause, why)
		})
	}
}

func TestWatchScenarioSkipsProgramWithoutUpdates(t *testing.T) {
	testutil.Long(t)
	t.Parallel()
	p := harness.Exec{
		Command: fmt.Sprintf("%s=watch@{alpha} %s -test.run '^TestSilentProgram$'", silentVariable, testBinary), Probe: "true",
		Workloads: []*harness.Workload{harness.Keys(map[string]string{"/other": ""})},
	}
	s := harness.Scenario{
		Name: "a-test", Clusters: []harness.Spec{{Name: "alpha", Members: 1}}, Watches: true, SkipUntested: true,
		Body: func(w *harness.World) { w.StartManager() },
	}
	r := runCompressed(t, s, p)
	require.Equal(t, record.Skipped, r.Outcome, r)
	require.Contains(t, r.Cause, "the scenario is about watches")
	require.Contains(t, fmt.Sprint(r.Skipped()), "/shop/* got no update")
}

func TestFailingRunSkipsNeedlessWaits(t *testing.T) {
	testutil.Long(t)
	t.Parallel()
	p := harness.Exec{
		Command:   fmt.Sprintf("%s=watch-services@{alpha} %s -test.run '^TestSilentProgram$'", silentVariable, testBinary),
		Workloads: []*harness.Workload{services.Workload()},
	}
	s := harness.Scenario{Name: "a-test", Clusters: threeMembers, Body: func(w *harness.World) {
		alpha := w.Cluster("alpha")
		w.StartManager(harness.WatchOn(alpha.Member("m2")))
		w.Inject(fault.Kill(alpha.Member("m2"))).RequireRecovery(alpha)
	}}
	r := runCompressed(t, s, p)
	require.Equal(t, record.Failed, r.Outcome, r)
	kill := r.Record.Faults[0]
	require.Less(t, kill.From, 30*time.Second, "it has waited for a view until the program's time to start was over")
	require.Less(t, r.Record.ManagerClose-kill.To, r.Record.Bounds().FailoverBound(1), "it has waited for a second recovery")
}

func TestFailedProgramIsMeasuredUntilItRecovers(t *testing.T) {
	testutil.Long(t)
	t.Parallel()
	for does, wantText := range map[string]string{"watch-late": "recovered after 1", "watch-json": "did not recover within 2"} {
		t.Run(does, func(t *testing.T) {
			t.Parallel()
			p := harness.Exec{
				Command:   fmt.Sprintf("%s=%s@{alpha} %s -test.run '^TestSilentProgram$'; sleep 600", silentVariable, does, testBinary),
				Workloads: []*harness.Workload{harness.Keys(shopKeys)},
			}
			s := harness.Scenario{Name: "a-test", Clusters: threeMembers, Body: func(w *harness.World) {
				alpha := w.Cluster("alpha")
				w.StartManager(harness.WatchOn(alpha.Member("m2")))
				w.Inject(fault.Kill(alpha.Member("m2"))).RequireRecovery(alpha)
			}}
			r := runCompressed(t, s, p)
			require.Equal(t, []string{"freshness"}, r.FailedChecks(), r)
			require.Equal(t, does == "watch-late", r.Recovery > r.Bound, r)
			require.Contains(t, r.Failed()[0].Symptom, wantText)
		})
	}
}
