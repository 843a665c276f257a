// Package plainetcd runs etcd as an operator does: in processes with default settings, without our proxies and failpoints. Tests use it to
// see what real operations do to a client. Only tests may import it. Begin reading at [Start].
//
// Each member runs under a guardian of package proc, so it ends even if the test is killed.
package plainetcd

import (
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/internal/proc"
	"github.com/stormwatch/stormwatch/internal/shell"
	"github.com/stormwatch/stormwatch/internal/testutil"
)

const clusterSize = 3

// Options describe a cluster.
type Options struct {
	// Binary is the path of the etcd executable. The function New in package harness/process builds one.
	Binary string
	// DefragmentDelay makes each defragmentation that much longer, as a large database would. Unless it is zero, it needs strace.
	DefragmentDelay time.Duration
	// Quota is the size in bytes at which the database is full. Zero: etcd's default.
	Quota int
}

// Member is one etcd. Only the test's goroutine may call its methods.
type Member struct {
	Name string
	// Endpoint is the host and port for clients.
	Endpoint string

	t       testing.TB
	dir     string
	peerURL string
	command string
	program *proc.Program
	log     proc.Log
}

// Start starts three members, and blocks until they are healthy. They are killed when the test ends.
func Start(t testing.TB, options Options) []*Member {
	t.Helper()

	var members []*Member
	var peers []string
	for i := range clusterSize {
		ports, err := proc.FreePorts(2)
		require.NoError(t, err)

		m := &Member{
			Name:     fmt.Sprint("m", i+1),
			Endpoint: fmt.Sprint("127.0.0.1:", ports[0]),
			t:        t,
			dir:      t.TempDir(),
			peerURL:  fmt.Sprint("http://127.0.0.1:", ports[1]),
		}
		members = append(members, m)
		peers = append(peers, m.Name+"="+m.peerURL)
	}

	for _, m := range members {
		m.command = m.commandLine(options, peers)
		m.launch()
		t.Cleanup(m.close)
	}

	for _, m := range members {
		m.awaitHealthy()
	}
	return members
}

// Stop sends SIGTERM, and blocks until the member has exited. It kills a member that takes longer than [testutil.Timeout].
func (m *Member) Stop() { m.program.End(testutil.Timeout) }

// BeginStop is Stop in the background. The test waits for it when it ends, and must not start the member again.
func (m *Member) BeginStop() {
	var stopping sync.WaitGroup
	stopping.Go(m.Stop)
	m.t.Cleanup(stopping.Wait)
}

// Kill sends SIGKILL, and blocks until the member has exited.
func (m *Member) Kill() { m.program.Kill() }

// HangDisk makes each fsync and fdatasync of the member block. It needs Linux.
func (m *Member) HangDisk() { require.NoError(m.t, m.program.HangDisk(true)) }

// Start starts a stopped member with its data, and blocks until it is healthy.
func (m *Member) Start() {
	m.launch()
	m.awaitHealthy()
}

// Freeze sends SIGSTOP.
func (m *Member) Freeze() { m.program.Pause() }

// Resume sends SIGCONT.
func (m *Member) Resume() { m.program.Resume() }

// WALContains reports whether the member has written a text to the first megabyte of its raft log. It need not have synced it.
func (m *Member) WALContains(text string) bool {
	file, err := os.Open(filepath.Join(m.dir, "member", "wal", "0000000000000000-0000000000000000.wal"))
	require.NoError(m.t, err)
	defer file.Close()

	start, err := io.ReadAll(io.LimitReader(file, 1<<20))
	require.NoError(m.t, err)
	return strings.Contains(string(start), text)
}

func (m *Member) commandLine(options Options, peers []string) string {
	words := []string{"exec"}
	if delay := options.DefragmentDelay; delay > 0 {
		// Delay the rename with which a defragmentation replaces this file, since etcd holds all database locks during it. With -o, strace
		// ignores SIGTERM.
		database := filepath.Join(m.dir, "member", "snap", "db")
		words = append(words, "strace", "-f", "--seccomp-bpf", "-o", "/dev/null", "-P", database, "-e", "trace=renameat",
			"-e", fmt.Sprint("inject=renameat:delay_enter=", delay.Microseconds()))
	}

	clientURL := "http://" + m.Endpoint
	words = append(words, options.Binary, "--name", m.Name, "--data-dir", m.dir, "--log-level", "warn",
		"--quota-backend-bytes", fmt.Sprint(options.Quota),
		"--listen-client-urls", clientURL, "--advertise-client-urls", clientURL,
		"--listen-peer-urls", m.peerURL, "--initial-advertise-peer-urls", m.peerURL, "--initial-cluster", strings.Join(peers, ","))
	return shell.Line(words...)
}

func (m *Member) launch() {
	program, err := proc.Start(proc.Options{
		Command: m.command,
		Env:     []string{"GOGC=100"}, // Go's default, since the Makefile sets a higher GOGC
		Output:  func(string) {},
		Log:     m.log.Add,
	})
	require.NoError(m.t, err)
	m.program = program
}

func (m *Member) awaitHealthy() {
	client := http.Client{Timeout: time.Second}
	testutil.Eventually(m.t, m.Name+" is healthy", func() bool {
		response, err := client.Get("http://" + m.Endpoint + "/health")
		if err != nil {
			return false
		}
		defer response.Body.Close()

		return response.StatusCode == http.StatusOK
	})
}

func (m *Member) close() {
	m.program.Kill()
	if m.t.Failed() {
		m.t.Logf("the log of %s:\n%s", m.Name, strings.Join(m.log.Lines(), "\n"))
	}
}
