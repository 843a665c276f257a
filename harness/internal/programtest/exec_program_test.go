//go:build unix

package programtest

import (
	"bufio"
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"go.etcd.io/etcd/client/pkg/v3/transport"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/concurrency"
	"go.uber.org/zap"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/internal/counters"
)

// program returns a client that runs in a separate process, which is this test binary running only TestProgram. The client watches the
// workload's counter. In some modes it also takes the lock /jobs/night.
func program(mode string) harness.Exec {
	w := *counters.Workload()
	w.Locks = []harness.Lock{{Subject: harness.Subject{Kind: "job", Name: "night"}, Prefix: "/jobs/night/"}}
	return harness.Exec{
		Name: mode, Workloads: []*harness.Workload{&w}, Ready: 20 * time.Second,
		Command: fmt.Sprintf("%s='%s' exec %s -test.run '^TestProgram$' alpha={alpha}", programVariable, mode, testBinary),
	}
}

const (
	programVariable = "STORMWATCH_TEST_PROGRAM"
	cueVariable     = "STORMWATCH_TEST_CUE"
)

// awaitCue blocks until the scenario creates the file that lets the program continue. See cuedProgram.
func awaitCue() {
	for {
		if _, err := os.Stat(os.Getenv(cueVariable)); err == nil {
			return
		}
		time.Sleep(10 * time.Millisecond)
	}
}

// TestProgram is the program's entry point in the child process.
func TestProgram(t *testing.T) {
	mode := os.Getenv(programVariable)
	if mode == "" {
		t.Skip("this process was not started as a program")
	}
	fmt.Fprintln(os.Stderr, "it is to", mode)
	ctx, _ := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	if mode == "reload" {
		mirrorStdinClusters(t)
	}
	name, endpoints, _ := strings.Cut(flag.Arg(0), "=")
	c, err := clientv3.New(clientv3.Config{
		Endpoints: strings.Split(endpoints, ","), DialKeepAliveTime: 10 * time.Second, DialKeepAliveTimeout: 3 * time.Second,
	})
	require.NoError(t, err)
	var owns atomic.Bool
	var printing sync.Mutex
	view := map[string]any{"cluster": name}
	show := func(v harness.View) {
		printing.Lock()
		defer printing.Unlock()
		if v.Facts != nil {
			facts := map[string]map[string]string{}
			for s, value := range v.Facts {
				facts[s.Kind] = map[string]string{s.Name: value}
			}
			view["facts"], view["revision"] = facts, v.Revision
		}
		delete(view, "owns")
		if owns.Load() {
			view["owns"] = []string{"night"}
		}
		line, err := json.Marshal(map[string]any{"clusters": []any{view}})
		require.NoError(t, err)
		fmt.Println(string(line))
	}
	switch mode {
	case "show nothing":
		<-ctx.Done()
	case "die":
		go func() {
			awaitCue()
			panic("out of luck")
		}()
	case "own forever", "own while connected", "own while it works", "renew without work", "exit without its lease", "work once":
		go ownJob(ctx, c, mode, func(now bool) { owns.Store(now); show(harness.View{}) })
	}
	_ = counters.Watch(ctx, c, show)
	os.Exit(0)
}

// mirrorStdinClusters mirrors the clusters named on its standard input, using the same code as Go managers.
func mirrorStdinClusters(t *testing.T) {
	m, err := harness.Mirror{Follow: counters.Watch}.New(harness.Setup{})
	require.NoError(t, err)
	lines := make(chan string)
	go func() {
		for in := bufio.NewScanner(os.Stdin); in.Scan(); {
			lines <- in.Text()
		}
	}()
	var input struct {
		Clusters []struct {
			Cluster, Username, Password, Certificate, Key, Authority string
			Endpoints                                                []string
		}
	}
	for {
		select {
		case line := <-lines:
			input.Clusters = nil
			require.NoError(t, json.Unmarshal([]byte(line), &input))
			var targets []harness.Target
			for _, c := range input.Clusters {
				target := harness.Target{
					Cluster: c.Cluster, Endpoints: c.Endpoints, Username: c.Username, Password: c.Password,
					Log: zap.NewNop(),
				}
				if c.Certificate != "" {
					target.TLS, err = transport.TLSInfo{CertFile: c.Certificate, KeyFile: c.Key, TrustedCAFile: c.Authority}.ClientConfig()
					require.NoError(t, err)
				}
				targets = append(targets, target)
			}
			require.NoError(t, m.Apply(t.Context(), targets))
		case <-time.After(10 * time.Millisecond):
		}
		var all []any
		for _, c := range input.Clusters {
			v, _ := m.View(c.Cluster)
			for s, value := range v.Facts {
				all = append(all, map[string]any{
					"cluster": c.Cluster, "revision": v.Revision,
					"facts": map[string]any{s.Kind: map[string]string{s.Name: value}},
				})
			}
		}
		line, err := json.Marshal(map[string]any{"clusters": all})
		require.NoError(t, err)
		fmt.Println(string(line))
	}
}

// ownJob takes the lock /jobs/night and calls owns whenever its claim changes. The modes "own forever" and "renew without work" never give
// up the lock. The other modes give it up as soon as their own clock shows that a TTL has passed since they sent the last successful
// renewal.
func ownJob(ctx context.Context, c *clientv3.Client, mode string, owns func(bool)) {
	const ttl = 2
	for ctx.Err() == nil {
		session, err := concurrency.NewSession(c, concurrency.WithTTL(ttl))
		if err != nil {
			continue
		}
		if concurrency.NewMutex(session, "/jobs/night").Lock(ctx) != nil {
			continue
		}
		if mode == "work once" {
			owns(true)
			awaitCue() // the wait stands for the work that is done under the lock
			owns(false)
			_ = session.Close()
			os.Exit(0)
		}
		// Stop the session's automatic renewals, so that only the loops below renew the lease.
		session.Orphan()
		owns(true)
		for ctx.Err() == nil && (mode == "own forever" || mode == "renew without work") {
			_, _ = c.KeepAliveOnce(ctx, session.Lease())
			time.Sleep(ttl * time.Second / 4)
			if mode == "renew without work" {
				// Keep the lease, but claim the lock only while the disk works, since the program's users get no service otherwise.
				owns(diskWorks())
			}
		}
		until := time.Now().Add(ttl * time.Second / 2)
		for time.Now().Before(until) {
			if mode == "own while it works" && !diskWorks() {
				break
			}
			sent := time.Now()
			within, cancel := context.WithDeadline(ctx, until)
			if _, err := c.KeepAliveOnce(within, session.Lease()); err == nil {
				until = sent.Add(ttl * time.Second)
			}
			cancel()
			time.Sleep(50 * time.Millisecond)
		}
		owns(false)
		if mode == "exit without its lease" {
			fmt.Fprintln(os.Stderr, "leader election lost")
			os.Exit(1)
		}
	}
}

// diskWorks reports whether a file can be created and synced within a second.
func diskWorks() bool {
	done := make(chan struct{})
	go func() {
		f, err := os.CreateTemp("", "work")
		if err == nil {
			_ = f.Sync()
			_ = f.Close()
			_ = os.Remove(f.Name())
		}
		close(done)
	}()
	select {
	case <-done:
		return true
	case <-time.After(time.Second):
		return false
	}
}
