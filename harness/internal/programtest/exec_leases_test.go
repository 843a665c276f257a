package programtest

import (
	"encoding/json"
	"flag"
	"fmt"
	"os"
	"strconv"
	"testing"

	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/concurrency"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/bound"
	"github.com/stormwatch/stormwatch/harness/embedded"
	"github.com/stormwatch/stormwatch/harness/fault"
	"github.com/stormwatch/stormwatch/harness/record"
	"github.com/stormwatch/stormwatch/harness/report"
	"github.com/stormwatch/stormwatch/internal/testutil"
)

// TestSessionProgram is a program that runs in a child process. It keeps a leased key and watches a prefix. Both names contain
// the secret $API_TOKEN.
func TestSessionProgram(t *testing.T) {
	if os.Getenv(programVariable) == "" {
		t.Skip("this process was not started as a program")
	}
	c, err := clientv3.New(clientv3.Config{Endpoints: []string{flag.Arg(0)}})
	require.NoError(t, err)
	session, err := concurrency.NewSession(c, concurrency.WithTTL(3))
	require.NoError(t, err)
	_, err = c.Put(t.Context(), "/sessions/"+os.Getenv("API_TOKEN"), "", clientv3.WithLease(session.Lease()))
	require.NoError(t, err)
	c.Watch(t.Context(), "/config/"+os.Getenv("API_TOKEN")+"/", clientv3.WithPrefix())
	<-c.Ctx().Done()
}

func TestOutputsHideSecretInKeys(t *testing.T) {
	testutil.Long(t)
	t.Parallel()
	command := fmt.Sprintf("%s=1 API_TOKEN=made-up-4711 exec %s -test.run '^TestSessionProgram$' {alpha}", programVariable, testBinary)
	s := harness.Scenario{Name: "a-test", Clusters: oneMember, Body: func(w *harness.World) {
		w.StartManager()
		w.Inject(fault.LoseLease(w.Cluster("alpha")))
	}}
	timing := bound.Compressed()

	c := harness.Exec{Command: command, Workloads: []*harness.Workload{harness.Keys(nil)}}.Candidate()
	r := harness.Repeat(t, func() *harness.Result {
		return harness.Execute(t.Context(), embedded.Engine{}, s, c, harness.Options{Timing: &timing})
	})
	require.Equal(t, []string{"own keys"}, r.FailedChecks(), r)
	require.Contains(t, r.Failed()[0].Evidence, "/sessions/***")
	require.Contains(t, fmt.Sprint(r.Failed()[0].Requests), "Put /sessions/***")
	saved, err := json.Marshal(report.NewRun(r, ""))
	require.NoError(t, err)
	require.Contains(t, string(saved), "/config/***/")
	require.NotContains(t, string(saved), "made-up")
	require.NotContains(t, r.Record.Transcript(record.TranscriptOptions{Updates: true}), "made-up")
}

// TestCleanupProgram is a program that runs in a child process. It registers a leased key, and deletes the key when the lease is lost. Its
// second argument is the number of times that it registers.
func TestCleanupProgram(t *testing.T) {
	if os.Getenv(programVariable) == "" {
		t.Skip("this process was not started as a program")
	}
	c, err := clientv3.New(clientv3.Config{Endpoints: []string{flag.Arg(0)}})
	require.NoError(t, err)
	registrations, err := strconv.Atoi(flag.Arg(1))
	require.NoError(t, err)

	for range registrations {
		session, err := concurrency.NewSession(c, concurrency.WithTTL(3))
		require.NoError(t, err)
		_, err = c.Put(t.Context(), "/nodes/one", "", clientv3.WithLease(session.Lease()))
		require.NoError(t, err)
		<-session.Done()
		_, err = c.Delete(t.Context(), "/nodes/one")
		require.NoError(t, err)
	}
	<-c.Ctx().Done()
}

func TestProgramThatOnlyCleansUpFails(t *testing.T) {
	testutil.Long(t)
	t.Parallel()
	for name, registrations := range map[string]int{
		"fails a program that does not register again after losing its lease": 1,
		"passes a program that registers again after losing its lease":        2,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			command := fmt.Sprintf("%s=1 exec %s -test.run '^TestCleanupProgram$' {alpha} %d", programVariable, testBinary, registrations)
			s := harness.Scenario{Name: "a-test", Clusters: oneMember, Body: func(w *harness.World) {
				w.StartManager()
				w.Inject(fault.LoseLease(w.Cluster("alpha")))
			}}
			timing := bound.Compressed()

			c := harness.Exec{Command: command, Workloads: []*harness.Workload{harness.Keys(nil)}}.Candidate()
			r := harness.Repeat(t, func() *harness.Result {
				return harness.Execute(t.Context(), embedded.Engine{}, s, c, harness.Options{Timing: &timing})
			})
			require.Len(t, r.Record.DeliveryLog("alpha").Cleanups, 1)
			if registrations == 1 {
				require.Equal(t, []string{"own keys"}, r.FailedChecks(), r)
			} else {
				require.Equal(t, record.Passed, r.Outcome, r)
				require.NotContains(t, r.String(), "give up a lost key")
			}
		})
	}
}
