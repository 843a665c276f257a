package keys

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/cli/internal/config"
	"github.com/stormwatch/stormwatch/harness/cli/internal/runner"
	"github.com/stormwatch/stormwatch/harness/internal/etcd/cluster"
	"github.com/stormwatch/stormwatch/internal/testutil"
)

// These are entries of an etcdctl export, with keys and values in base64: /a=1 with a lease, /b={}, and the lock key /l/ff.
const (
	entryA    = `{"key":"L2E=","value":"MQ==","lease":7}`
	entryB    = `{"key":"L2I=","value":"e30="}`
	entryLock = `{"key":"L2wvZmY=","lease":255}`
)

// warning is what etcdctl prints to its standard error before it repeats a request.
const warning = `{"level":"warn","ts":"2026-01-02T03:04:05.678Z","logger":"etcd-client","caller":"v3/retry_interceptor.go:65",` +
	`"msg":"retrying of unary invoker failed","target":"etcd-endpoints://0xc0/127.0.0.1:2379","attempt":0,"error":"rpc error"}` + "\n"

func export(rest string, kvs ...string) string {
	return `{"header":{"revision":9},"kvs":[` + strings.Join(kvs, ",") + "]" + rest + "}\n"
}

// withInput returns a loader that reads input as its standard input, and the buffer that receives the loader's standard error.
func withInput(t *testing.T, input string) (*Loader, *bytes.Buffer) {
	t.Helper()

	useMemoryDir(t, "memory", 1<<30)
	stderr := &bytes.Buffer{}
	cmd := &cobra.Command{}
	cmd.SetContext(t.Context())
	cmd.SetIn(strings.NewReader(input))
	cmd.SetErr(stderr)
	return NewLoader(cmd), stderr
}

// workloadOf returns the workload of a program that has only the keys of a file.
func workloadOf(l *Loader, file string) (*harness.Workload, error) {
	return l.AddTo(cluster.FromTemplates(nil), &config.Program{Keys: file})
}

// keysOf returns the workload of a program that gets its keys on standard input, and what loading them printed.
func keysOf(t *testing.T, saved string) (*harness.Workload, string, error) {
	t.Helper()

	l, stderr := withInput(t, saved)
	w, err := workloadOf(l, StandardInput)
	return w, stderr.String(), err
}

func TestKeysFileFormatsAndEncodings(t *testing.T) {
	testutil.SkipIfShort(t)
	const plain = `{"/a": "1", "/b": "{}"}`
	for _, saved := range []string{
		export("", entryA, entryB), export("", entryA) + export("", entryB), plain, "\ufeff{\r\n\"/a\": 1,\r\n\"/b\": {}}\r\n",
		"\xff\xfe" + strings.Join(strings.Split(plain, ""), "\x00") + "\x00",
		export(`,"more":true,"count":"2"`, entryA) + export(`,"count":"1"`, entryB),
		warning + export("", entryA) + warning + export("", entryB),
		strings.Repeat(" ", 17<<20) + plain,
	} {
		w, _, err := keysOf(t, saved)
		require.NoError(t, err, "%.200s", saved)
		require.Equal(t, map[string]string{"/a": "1", "/b": "{}"}, w.Keys, "%.200s", saved)
	}
}

func TestBadKeysAreRefusedWithCause(t *testing.T) {
	for _, test := range [][2]string{
		{"", "the input is empty"},
		{`{"header":{"revision":1}}`, "no keys"},
		{`{"header":{"revision":1},"count":3}`, "--count-only"},
		{"/a\n1\n", "line 1: invalid character"},
		{"{}\n{}\n{\n\"/a\": 1,\n}\n", "line 4: it has a trailing comma"},
		{"{\n\"/a\": \"http://a,}\" // the shop\n}", "line 2: it has a comment"},
		{"# saved today\n{}", "line 1: it has a comment"},
		{"\n[\"/a\"]", "line 2: it is not a JSON object"},
		{"{\n\"/a\": ", "line 2: the file is cut off"},
		{`{"": "1"}`, "empty"},
		{"{\n\"/a\": \"Caf\xe9\"}", "line 2: the byte 0xE9 is not UTF-8"},
		{"\ufeff{\"/a\": \"Caf\xe9\"}", "not UTF-8"},
		{export("", entryB, "\n"+`{"key":"/a!"}`), `line 2: the key "/a!" is not base64`},
		{export("", `{"key":"/app/key","value":"true"}`), "paths, not base64"},
		{export("", `{"key":"L2E="}`), "--keys-only"},
		{export(`,"more":true,"count":5`, entryA), "lacks 4 of its keys"},
		{export(`,"more":true,"count":5`, entryA) + export(`,"count":1`, entryB), "--limit"},
		{`{"key": "/a", "value": "1"}`, "jq"},
		{warning, "line 1: it is a message of etcdctl, so the export failed"},
		{export("", entryA) + warning + "Error: context deadline exceeded\n", "line 3: it is a message of etcdctl"},
		{export("", entryA) + warning, "line 2: it is a message of etcdctl"},
		{`{"header":{"cluster_id":1},"members":[]}`, "member list"},
		{`{"cluster_id":1,"member_id":2,"revision":3,"raft_term":4,"leases":[]}`, "etcdctl lease"},
		{`{"hash":1,"revision":2,"totalKey":3,"totalSize":4}`, "snapshot"},
		{`{"result":{"header":{"revision":"1"},"created":true}}`, "watch"},
		{`{"code":3, "message":"etcdserver: key is not provided"}`, "error message"},
	} {
		_, _, err := keysOf(t, test[0])
		require.ErrorContains(t, err, test[1], test[0])
	}
}

func TestLeasedKeysAreLoaded(t *testing.T) {
	w, line, err := keysOf(t, export("", entryA, entryB, entryLock))
	require.NoError(t, err)
	require.Len(t, w.Keys, 3)
	require.Equal(t, []string{"/a", "/l/ff"}, cluster.LeasedKeys(w))
	require.Equal(t, "loaded 3 keys, 1 with an empty value, 2 saved with a lease (deleted if in the way of a lock); left out none\n", line)
}

func TestKeysAreReadOnceAndReachChild(t *testing.T) {
	file := filepath.Join(t.TempDir(), "keys.json")
	require.NoError(t, os.WriteFile(file, []byte(export("", entryA)), 0o600))

	l, stderr := withInput(t, "")
	_, err := workloadOf(l, file)
	require.NoError(t, errors.Join(err, os.Remove(file)))
	_, err = workloadOf(l, file)
	require.NoError(t, err)
	require.Equal(t, 1, strings.Count(stderr.String(), "loaded"))

	child, err := Receive(l.ForChild())
	require.NoError(t, err)
	w, err := workloadOf(child, file)
	require.NoError(t, err)
	require.Equal(t, map[string]string{"/a": "1"}, w.Keys)
	require.Equal(t, []string{"/a"}, cluster.LeasedKeys(w))
}

// useMemoryDir replaces the machine's directory in memory for the rest of the test.
func useMemoryDir(t *testing.T, dir string, free int64) {
	original := findMemoryDir
	t.Cleanup(func() { findMemoryDir = original })
	findMemoryDir = func() (string, int64) { return dir, free }
}

func TestPipedKeysStayInMemory(t *testing.T) {
	l, _ := withInput(t, `{"/a": "1"}`)
	useMemoryDir(t, "memory", 16<<20)
	_, err := workloadOf(l, StandardInput)
	require.NoError(t, err)
	require.Equal(t, "memory", l.DataDir("disk"))

	workers, err := l.Workers(runner.Engine{Kind: runner.Embedded}, 3, 0)
	require.NoError(t, err)
	require.Equal(t, 1, workers, "only one run of three members fits")
	require.ErrorContains(t, l.CheckRoom(runner.Embedded, 6), "enlarge /dev/shm")
	require.ErrorContains(t, l.CheckRoom(runner.Process, 1), "enlarge /dev/shm")
}

func TestOnlyPipedKeysNeedAMemoryDir(t *testing.T) {
	const keys = `{"/a": "1"}`
	l, _ := withInput(t, keys)
	useMemoryDir(t, "", 0)
	_, err := workloadOf(l, StandardInput)
	require.ErrorContains(t, err, "no writable /dev/shm; if the keys may reach the disk, save them in a file")

	file := filepath.Join(t.TempDir(), "keys.json")
	require.NoError(t, os.WriteFile(file, []byte(keys), 0o600))
	_, err = workloadOf(l, file)
	require.NoError(t, err)
	require.Equal(t, "disk", l.DataDir("disk"))
	require.NoError(t, l.CheckRoom(runner.Embedded, 6))
}
