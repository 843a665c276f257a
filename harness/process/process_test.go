//go:build linux

package process_test

import (
	"bytes"
	"context"
	"encoding/base64"
	"encoding/json"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"
	"go.uber.org/zap"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/internal/etcd/binaries"
	"github.com/stormwatch/stormwatch/harness/internal/etcd/engine"
	"github.com/stormwatch/stormwatch/harness/internal/inject/point"
	"github.com/stormwatch/stormwatch/harness/internal/model/recorder"
	"github.com/stormwatch/stormwatch/harness/process"
	"github.com/stormwatch/stormwatch/internal/testutil"
)

// version is the etcd version of these tests. It is an old one, because the tests of the other engines cover the newest.
const version = "3.5.21"

func startOn(t testing.TB, e process.Engine, spec harness.Spec, died func(member string, cause error)) (testCluster, error) {
	t.Helper()
	board := point.NewBoard(e.Timing().Heartbeat, nil)
	m, err := e.Start(t.Context(), spec, harness.Env{
		Timing: e.Timing(), Board: board, Recorder: recorder.New(e.Timing()), Dir: t.TempDir(), Log: zap.NewNop(), Died: died,
	})
	return testCluster{m, board}, err
}

// testCluster is a running etcd cluster together with the board that controls its failpoints.
type testCluster struct {
	harness.Members
	board *point.Board
}

func start(t testing.TB, spec harness.Spec, died func(member string, cause error)) testCluster {
	t.Helper()
	s, err := startOn(t, process.New(t, version), spec, died)
	require.NoError(t, err)
	return s
}

func (c testCluster) inject(t testing.TB, member string, n point.Name, d point.Decision) {
	t.Helper()
	_, err := c.board.Throw(c.board.Path("alpha", member, n), d.Terms())
	require.NoError(t, err)
	require.NoError(t, c.AwaitActive(t.Context(), member, n))
}

// childPIDs returns the running child processes of this process.
func childPIDs() (pids []int) {
	stats, _ := filepath.Glob("/proc/[0-9]*/stat")
	for _, file := range stats {
		text, _ := os.ReadFile(file)
		// In a stat file, the process's state and its parent's PID follow the command name, which is in parentheses.
		_, rest, _ := strings.Cut(string(text), ") ")
		if f := strings.Fields(rest); len(f) > 1 && f[0] != "Z" && f[1] == strconv.Itoa(os.Getpid()) {
			pid, _ := strconv.Atoi(filepath.Base(filepath.Dir(file)))
			pids = append(pids, pid)
		}
	}
	return pids
}

// threadsWithFilter counts the threads of this process that have a seccomp filter on their system calls.
func threadsWithFilter() (n int) {
	files, _ := filepath.Glob("/proc/self/task/*/status")
	for _, file := range files {
		text, _ := os.ReadFile(file)
		if bytes.Contains(text, []byte("Seccomp:\t2")) {
			n++
		}
	}
	return n
}

func TestCloseWithHungDisksLeavesNoProcess(t *testing.T) {
	testutil.SkipUnlessProcesses(t)
	defer goleak.VerifyNone(t, goleak.IgnoreCurrent())
	before := threadsWithFilter()
	s := start(t, harness.Spec{Name: "alpha", Members: 3, Auth: true}, nil)
	require.Len(t, childPIDs(), 3)
	for _, m := range []string{"m1", "m2", "m3"} {
		s.inject(t, m, point.WALSave, point.Decision{Kind: point.Hang})
		s.inject(t, m, point.Apply, point.Decision{Kind: point.Hang})
	}
	require.NoError(t, s.Close()) // Close must succeed although all the hangs are still active
	s.board.Close()
	require.Empty(t, childPIDs())
	require.Eventually(t, func() bool { return threadsWithFilter() == before }, 10*time.Second, 10*time.Millisecond)
}

// childEnv is the environment variable that marks the child process that TestMembersDieWithParentProcess starts and kills.
const childEnv = "STORMWATCH_TEST_DIES"

func TestMembersDieWithParentProcess(t *testing.T) {
	testutil.SkipUnlessProcesses(t)
	if os.Getenv(childEnv) != "" {
		start(t, harness.Spec{Name: "alpha", Members: 1}, nil)
		_ = json.NewEncoder(os.Stderr).Encode(childPIDs())
		select {}
	}
	// Build etcd now, so that the child process does not have to.
	process.New(t, version)
	cmd := exec.Command(os.Args[0], "-test.run", "^"+t.Name()+"$", "-processes")
	cmd.Env = append(os.Environ(), childEnv+"=yes")
	out, err := cmd.StderrPipe()
	require.NoError(t, err)
	require.NoError(t, cmd.Start())
	var pids []int
	require.NoError(t, json.NewDecoder(out).Decode(&pids))
	require.Len(t, pids, 1)
	require.DirExists(t, filepath.Join("/proc", strconv.Itoa(pids[0])))
	require.NoError(t, cmd.Process.Kill())
	_ = cmd.Wait()
	gone := func() bool {
		state, err := os.ReadFile(filepath.Join("/proc", strconv.Itoa(pids[0]), "stat"))
		// A zombie (state Z) counts as gone, because it has exited and only waits for its new parent to reap it.
		return err != nil || strings.Contains(string(state), ") Z ")
	}
	require.Eventually(t, gone, 10*time.Second, 10*time.Millisecond)
}

func TestDiskFailureStopsMember(t *testing.T) {
	testutil.SkipUnlessProcesses(t)
	causes := make(chan error, 1)
	s := start(t, harness.Spec{Name: "alpha", Members: 3}, func(member string, cause error) {
		require.Equal(t, "m2", member)
		causes <- cause
	})
	defer func() { require.NoError(t, s.Close()) }()
	s.inject(t, "m2", point.WALSave, point.Decision{Kind: point.Fail})
	direct, err := s.Direct("m1")
	require.NoError(t, err)
	// This write makes m2 use its failed disk. The write itself may fail if m2 is the leader.
	_, _ = direct.Put(t.Context(), "k", "v")
	cause := <-causes
	require.ErrorIs(t, cause, point.ErrFailed)
	require.ErrorContains(t, cause, "failed to save Raft hard state and entries")
	s.board.Close()
	require.NoError(t, s.Restart(t.Context(), "m2"))
	require.True(t, s.Status("m2").Up)
}

// post makes a request to a member's JSON API.
func post(ctx context.Context, t *testing.T, url, body string) (string, error) {
	t.Helper()
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, url, strings.NewReader(body))
	require.NoError(t, err)
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		return "", err
	}
	defer response.Body.Close()
	answer, err := io.ReadAll(response.Body)
	return string(answer), err
}

// A fault on a request, such as a hang of Range, must affect calls to the JSON API as it affects gRPC calls.
func TestJSONAPIPassesFaultPoints(t *testing.T) {
	testutil.SkipUnlessProcesses(t)
	s := start(t, harness.Spec{Name: "alpha", Members: 1}, nil)
	defer func() { require.NoError(t, s.Close()) }()
	key, value := base64.StdEncoding.EncodeToString([]byte("k")), base64.StdEncoding.EncodeToString([]byte("v"))
	_, err := post(t.Context(), t, s.Endpoint("m1")+"/v3/kv/put", `{"key":"`+key+`","value":"`+value+`"}`)
	require.NoError(t, err)
	read := func(ctx context.Context) (string, error) {
		return post(ctx, t, s.Endpoint("m1")+"/v3/kv/range", `{"key":"`+key+`"}`)
	}
	answer, err := read(t.Context())
	require.NoError(t, err)
	require.Contains(t, answer, `"value":"`+value+`"`)
	resp, err := http.Get(s.Endpoint("m1") + "/version")
	require.NoError(t, err)
	defer resp.Body.Close()
	text, err := io.ReadAll(resp.Body)
	require.NoError(t, err)
	require.Contains(t, string(text), `"etcdserver":"`+version+`"`)

	s.inject(t, "m1", point.Unary("Range"), point.Decision{Kind: point.Hang})
	short, cancel := context.WithTimeout(t.Context(), 200*time.Millisecond)
	defer cancel()
	_, err = read(short)
	require.ErrorIs(t, err, context.DeadlineExceeded)

	c, err := clientv3.New(clientv3.Config{Endpoints: []string{s.Endpoint("m1")}, DialOptions: s.DialOptions(1), Logger: zap.NewNop()})
	require.NoError(t, err)
	defer c.Close()
	short, cancel = context.WithTimeout(t.Context(), 200*time.Millisecond)
	defer cancel()
	_, err = c.Get(short, "k")
	require.ErrorIs(t, err, context.DeadlineExceeded)
}

// With authentication enabled, etcd listens on a second socket, and its JSON gateway may call either socket. Faults must apply on both.
func TestJSONAPIPassesFaultPointsWithAuth(t *testing.T) {
	testutil.SkipUnlessProcesses(t)
	s := start(t, harness.Spec{Name: "alpha", Members: 3, Auth: true}, nil)
	defer func() { require.NoError(t, s.Close()) }()
	for _, member := range []string{"m1", "m2", "m3"} {
		read := func(ctx context.Context) (string, error) {
			return post(ctx, t, s.Endpoint(member)+"/v3/kv/range", `{"key":"aw=="}`)
		}
		answer, err := read(t.Context())
		require.NoError(t, err)
		require.Contains(t, answer, `"revision":`)
		s.inject(t, member, point.Unary("Range"), point.Decision{Kind: point.Hang})
		short, cancel := context.WithTimeout(t.Context(), 200*time.Millisecond)
		_, err = read(short)
		cancel()
		require.ErrorIs(t, err, context.DeadlineExceeded)
	}
}

func TestStartErrorIncludesBinaryOutput(t *testing.T) {
	script := filepath.Join(t.TempDir(), "etcd")
	require.NoError(t, os.WriteFile(script, []byte("#!/bin/sh\necho no such flag >&2\nexit 7\n"), 0o700))
	for binary, want := range map[string]string{
		script:               "etcd exited (exit status 7): no such flag",
		script + ".not-here": "no such file or directory",
	} {
		_, err := startOn(t, process.Engine{Binary: binary}, harness.Spec{Name: "alpha", Members: 1}, nil)
		require.ErrorContains(t, err, want)
	}
}

// A server that embeds etcd may ignore the ETCD_* variables, so a wrapper script has to translate them into flags. This test imitates such
// a server by running etcd with an empty environment.
func TestWrapperScriptTranslatesFlags(t *testing.T) {
	testutil.SkipUnlessProcesses(t)
	e := process.New(t, version)
	script := filepath.Join(t.TempDir(), "server")
	require.NoError(t, os.WriteFile(script, []byte(`#!/bin/sh
exec env -i `+e.Binary+` --name "$ETCD_NAME" --data-dir "$ETCD_DATA_DIR" \
	--listen-client-urls "$ETCD_LISTEN_CLIENT_URLS" --advertise-client-urls "$ETCD_ADVERTISE_CLIENT_URLS" \
	--listen-peer-urls "$ETCD_LISTEN_PEER_URLS" --initial-advertise-peer-urls "$ETCD_INITIAL_ADVERTISE_PEER_URLS" \
	--initial-cluster "$ETCD_INITIAL_CLUSTER" --initial-cluster-state "$ETCD_INITIAL_CLUSTER_STATE" \
	--initial-cluster-token "$ETCD_INITIAL_CLUSTER_TOKEN"
`), 0o700))
	s, err := startOn(t, process.Engine{Binary: script}, harness.Spec{Name: "alpha", Members: 3}, nil)
	require.NoError(t, err)
	require.NoError(t, s.Close())
}

func TestUpgradeSwitchesBinaryOnRestart(t *testing.T) {
	testutil.SkipUnlessProcesses(t)
	e := process.New(t, version)
	t.Setenv("XDG_CACHE_HOME", t.TempDir())
	store, err := binaries.UserStore()
	require.NoError(t, err)
	s, err := startOn(t, e, harness.Spec{Name: "alpha", Members: 1}, nil)
	require.NoError(t, err)
	defer func() { require.NoError(t, s.Close()) }()
	several := s.Members.(engine.Versions)
	_, err = several.Version("3.6.17")
	require.EqualError(t, err, "etcd 3.6.17 is not built yet: stormwatch etcd build 3.6.17")

	started := filepath.Join(t.TempDir(), "started")
	require.NoError(t, os.MkdirAll(store.Dir, 0o700))
	require.NoError(t, os.WriteFile(store.Path("3.6.17"), []byte("#!/bin/sh\ntouch "+started+"\nexec "+e.Binary+"\n"), 0o700))
	found, err := several.Version(harness.Next)
	require.NoError(t, err)
	require.Equal(t, "3.6.17", found)
	several.Upgrade(found)
	require.NoFileExists(t, started, "the member still runs")
	require.NoError(t, s.Kill(t.Context(), "m1"))
	require.NoError(t, s.Restart(t.Context(), "m1"))
	require.FileExists(t, started)
}
