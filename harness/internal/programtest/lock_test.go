//go:build linux

package programtest

import (
	"context"
	"fmt"
	"net/http"
	"os"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/concurrency"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/fault"
	"github.com/stormwatch/stormwatch/harness/record"
	"github.com/stormwatch/stormwatch/internal/shell"
	"github.com/stormwatch/stormwatch/internal/testutil"
)

const lockVariable = "STORMWATCH_TEST_LOCK"

// TestLockProgram is a program that works under a lock. It runs in a child process.
func TestLockProgram(t *testing.T) {
	mode, endpoint, ok := strings.Cut(os.Getenv(lockVariable), "@")
	if !ok {
		t.Skip("this process was not started as a program")
	}
	const ttl = 2 * time.Second
	c, err := clientv3.New(clientv3.Config{Endpoints: []string{endpoint}})
	require.NoError(t, err)
	ctx := t.Context()
	var until atomic.Int64
	until.Store(time.Now().Add(ttl).UnixNano())
	lease, err := c.Grant(ctx, int64(ttl.Seconds()))
	require.NoError(t, err)
	go func() {
		for sent := range time.Tick(ttl / 10) {
			if _, err := c.KeepAliveOnce(ctx, lease.ID); err == nil {
				until.Store(sent.Add(ttl).UnixNano())
			}
		}
	}()
	lives := func() bool { return time.Now().UnixNano() < until.Load() }
	if own := fmt.Sprint("/up/", os.Getpid()); mode == "service" {
		// Register a leased key with a create-if-absent transaction. The harness must not mistake this key for the lock.
		absent := clientv3.Compare(clientv3.Version(own), "=", 0)
		_, err = c.Txn(ctx).If(absent).Then(clientv3.OpPut(own, "", clientv3.WithLease(lease.ID))).Commit()
		require.NoError(t, err)
	}
	session, err := concurrency.NewSession(c, concurrency.WithLease(lease.ID))
	require.NoError(t, err)
	mutex := concurrency.NewMutex(session, "/job")
	for mode == "jobs" {
		require.NoError(t, mutex.Lock(ctx))
		if lives() {
			fmt.Println("working")
		}
		require.NoError(t, mutex.Unlock(ctx))
		time.Sleep(100 * time.Millisecond)
	}
	if mode == "service" {
		request := fmt.Sprintf(`{"name": "L2pvYg==", "lease": "%d"}`, lease.ID)
		_, err = http.Post(endpoint+"/v3/lock/lock", "application/json", strings.NewReader(request))
	} else {
		err = mutex.Lock(ctx)
	}
	require.NoError(t, err)
	leading, stop := context.WithCancel(ctx)
	go func() { _ = watchShop(leading, c) }()
	require.NoError(t, os.WriteFile("leads", nil, 0o600))
	for ; mode != "careful" || lives(); time.Sleep(100 * time.Millisecond) {
		fmt.Fprintln(os.Stderr, "working")
	}
	stop()
	require.NoError(t, os.Remove("leads"))
	time.Sleep(time.Hour)
}

func TestProgramIsJudgedByItsWork(t *testing.T) {
	testutil.Long(t)
	t.Parallel()
	const leads = "test -f {dir}/leads"
	for name, test := range map[string]struct {
		does string
		exec harness.Exec
		// want is the outcome of the run, or empty if the run must end with a usage error.
		want     record.Outcome
		wantText string
	}{
		"passes a program that stops working before its lease expires": {
			"careful", harness.Exec{Works: "^working", Leads: leads}, record.Passed, "without the lock /job/*",
		},
		"passes a program that takes the lock for each piece of work": {
			"jobs", harness.Exec{Works: "^working"}, record.Passed, "without the lock /job/*",
		},
		"fails a program that keeps working after another instance took the lock": {
			"service", harness.Exec{Works: "^working"}, record.Failed, "after instance 2 had taken the lock",
		},
		"fails a program that still claims to lead after losing the lock": {
			"careless", harness.Exec{Leads: leads}, record.Failed, "instance 1 claimed to lead",
		},
		"rejects a --works pattern that is not a regular expression": {
			"careful", harness.Exec{Works: "(working"}, "", "--works: error parsing regexp",
		},
		"reports a usage error when no output matches --works": {
			"careful", harness.Exec{Works: "^sealed", Ready: 4 * time.Second}, "", "it has printed:\nworking",
		},
		"reports a usage error when the --leads command never succeeds": {
			"careful", harness.Exec{Leads: "echo standby; false", Ready: 4 * time.Second}, "", "exit status 1: standby",
		},
		"reports a usage error when the --leads command does not exist": {
			"careful", harness.Exec{Leads: "./missing"}, "", "--leads cannot run",
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			self, err := os.Executable()
			require.NoError(t, err)
			self = shell.Quote(self)

			p := test.exec
			p.Command = fmt.Sprintf("cd {dir}; %s=%s@{alpha} exec %s -test.run '^TestLockProgram$'", lockVariable, test.does, self)
			p.Workloads, p.Restart = []*harness.Workload{harness.Keys(shopKeys)}, true
			s := harness.Scenario{Name: "a-test", Clusters: []harness.Spec{{Name: "alpha", Members: 1}}, Body: func(w *harness.World) {
				alpha := w.Cluster("alpha")
				w.StartManager()
				w.StartRival()
				cut := w.Inject(fault.BlackholeManager(alpha, 1))
				w.Sleep(2 * w.Timing().LeaseTTL)
				w.RequireOwner(alpha)
				cut.Heal()
			}}
			r := runCompressed(t, s, p)
			if test.want == "" {
				require.True(t, r.Usage, r)
				require.Contains(t, r.Cause, test.wantText)
				return
			}
			require.Equal(t, test.want, r.Outcome, r)
			require.Len(t, r.Record.Others, 1)
			require.Contains(t, fmt.Sprint(r.Verdicts), test.wantText)
		})
	}
}
