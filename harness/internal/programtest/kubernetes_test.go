//go:build unix

package programtest

import (
	"bytes"
	"crypto/tls"
	"encoding/json"
	"flag"
	"fmt"
	"io"
	"log"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/fault"
	"github.com/stormwatch/stormwatch/harness/internal/counters"
	"github.com/stormwatch/stormwatch/harness/record"
	"github.com/stormwatch/stormwatch/internal/testutil"
)

// kubernetesVariable is the environment variable that selects this test binary's role in a child process. One role is a small API server,
// which stores objects in etcd as kube-apiserver does and writes an audit log. The other is a replica of a controller. examples/kubernetes
// tests the real programs.
const kubernetesVariable = "STORMWATCH_TEST_KUBERNETES"

func TestKubernetes(t *testing.T) {
	switch does := os.Getenv(kubernetesVariable); does {
	case "":
		t.Skip("this process was not started as a part of Kubernetes")
	case "serve":
		serveObjects(t)
	default:
		runReplica(t, does)
	}
}

func serveObjects(t *testing.T) {
	given := map[string]string{}
	for _, arg := range flag.Args() {
		name, value, _ := strings.Cut(arg, "=")
		given[name] = value
	}
	etcd, err := clientv3.New(clientv3.Config{Endpoints: strings.Split(given["--etcd-servers"], ",")})
	require.NoError(t, err)
	text, err := os.ReadFile(given["--token-auth-file"])
	require.NoError(t, err)
	users := map[string]string{}
	for line := range strings.Lines(string(text)) {
		fields := strings.Split(line, ",")
		users["Bearer "+fields[0]] = fields[1]
	}
	path := regexp.MustCompile(`^/apis?/(?:(.*)/)?v1/namespaces/(.*)/(.*)/(.*)$`)
	server := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		received, user := time.Now(), users[r.Header.Get("Authorization")]
		match := path.FindStringSubmatch(r.URL.Path)
		switch {
		case user == "":
			w.WriteHeader(http.StatusUnauthorized)
			return
		case match == nil:
			// A request that names no object, such as a readiness check, gets an empty successful response.
			return
		}
		key := "/registry/" + strings.Join([]string{match[3], match[2], match[4]}, "/")
		body, _ := io.ReadAll(r.Body)
		current, err := etcd.Get(r.Context(), key)
		verb, code := "update", http.StatusOK
		switch revision, parseErr := strconv.ParseInt(r.Header.Get("If-Match"), 10, 64); {
		case err != nil:
		case r.Method == http.MethodGet:
			verb = "get"
			w.Header().Set("Etag", "0")
			for _, kv := range current.Kvs {
				w.Header().Set("Etag", strconv.FormatInt(kv.ModRevision, 10))
				_, _ = w.Write(kv.Value)
			}
		case parseErr != nil:
			_, err = etcd.Put(r.Context(), key, string(body))
		default:
			var done *clientv3.TxnResponse
			done, err = etcd.Txn(r.Context()).If(clientv3.Compare(clientv3.ModRevision(key), "=", revision)).Then(clientv3.OpPut(key,
				string(body))).Commit()
			switch {
			case err != nil:
			case done.Succeeded:
				w.Header().Set("Etag", strconv.FormatInt(done.Header.Revision, 10))
			default:
				code = http.StatusConflict
			}
		}
		if err != nil {
			code = http.StatusInternalServerError
		}
		if code != http.StatusOK {
			w.WriteHeader(code)
		}
		if user == "controller" {
			note, err := json.Marshal(map[string]any{
				"verb": verb, "requestReceivedTimestamp": received, "responseStatus": map[string]int{"code": code},
				"objectRef":      map[string]string{"apiGroup": match[1], "resource": match[3], "namespace": match[2], "name": match[4]},
				"responseObject": json.RawMessage(body),
			})
			if err != nil {
				// Marshal fails for a read, whose body is not an object. Log such a request as a get.
				note = fmt.Appendf(nil, `{"verb":"get","objectRef":{"apiGroup":%q,"resource":%q,"namespace":%q,"name":%q}}`,
					match[1], match[3], match[2], match[4])
			}
			fmt.Println(string(note))
		}
	}))
	require.NoError(t, server.Listener.Close())
	server.Listener, err = net.Listen("tcp", "127.0.0.1:"+given["--secure-port"])
	require.NoError(t, err)
	server.StartTLS()
	select {}
}

// These modes select what a replica does after it has lost its lease. With modeExit it exits on time, with modeKeepWorking it keeps
// writing, and with modePreconditions it writes only if no other replica has changed the object. In the last two modes the standby is slow
// to take over. With modeCampaignAgain the old leader keeps writing and wins the next election, and with modeExitLate it exits late, but
// before the standby leads.
const (
	modeExit          = "end"
	modeKeepWorking   = "work on"
	modePreconditions = "change what it has written"
	modeCampaignAgain = "campaign again"
	modeExitLate      = "end late"
)

// runReplica runs a controller replica that competes for a Lease object. Once it has become the leader, it keeps updating a ConfigMap.
func runReplica(t *testing.T, mode string) {
	const ttl = 2 * time.Second
	type spec struct {
		HolderIdentity       string    `json:"holderIdentity"`
		LeaseDurationSeconds int       `json:"leaseDurationSeconds"`
		RenewTime            time.Time `json:"renewTime"`
	}
	type object struct {
		Kind string `json:"kind"`
		Spec spec   `json:"spec"`
	}
	var config struct {
		Clusters []struct{ Cluster struct{ Server string } }
		Users    []struct{ User struct{ Token string } }
	}
	text, err := os.ReadFile(os.Getenv("KUBECONFIG"))
	require.NoError(t, err)
	require.NoError(t, json.Unmarshal(text, &config))
	client := http.Client{Timeout: ttl / 4, Transport: &http.Transport{TLSClientConfig: &tls.Config{InsecureSkipVerify: true}}}
	call := func(method, path, match string, o *object) (tag string, ok bool) {
		body, err := json.Marshal(o)
		require.NoError(t, err)
		request, err := http.NewRequest(method, config.Clusters[0].Cluster.Server+path, bytes.NewReader(body))
		require.NoError(t, err)
		request.Header.Set("Authorization", "Bearer "+config.Users[0].User.Token)
		request.Header.Set("If-Match", match)
		answer, err := client.Do(request)
		if err != nil {
			// Log the error, because the harness quotes the program's output if it reports an exit.
			log.Print(err)
			return "", false
		}
		defer answer.Body.Close()
		if method == http.MethodGet {
			*o = object{}
			_ = json.NewDecoder(answer.Body).Decode(o) // decoding fails if the object does not exist yet, which leaves o empty
		}
		return answer.Header.Get("Etag"), answer.StatusCode == http.StatusOK
	}
	const lease, tasks = "/apis/coordination.k8s.io/v1/namespaces/mine/leases/operator", "/api/v1/namespaces/mine/configmaps/tasks"
	// me is this replica's identity, and until is the time at which its lease expires, in Unix nanoseconds.
	me, until := strconv.Itoa(os.Getpid()), atomic.Int64{}
	expiredFor := func(d time.Duration) bool { return until.Load() > 0 && time.Now().Add(-d).UnixNano() > until.Load() }
	// patience is how long a standby waits after the leader's last renewal before it takes the lease.
	patience := ttl
	if mode == modeCampaignAgain || mode == modeExitLate {
		patience = 2 * ttl
	}
	work := func() {
		read := ""
		if mode == modePreconditions {
			read, _ = call(http.MethodGet, tasks, "", &object{})
		}
		for ; ; time.Sleep(ttl / 40) {
			if mode == modeExit && expiredFor(0) || mode == modeExitLate && expiredFor(ttl*9/10) {
				os.Exit(1)
			}
			if written, ok := call(http.MethodPut, tasks, read, &object{Kind: "ConfigMap"}); ok {
				read = written
			}
		}
	}
	for ; ; time.Sleep(ttl / 10) {
		// Every replica writes its own heartbeat ConfigMap, whether or not it is the leader.
		_, _ = call(http.MethodPut, "/api/v1/namespaces/mine/configmaps/beat-"+me, "", &object{Kind: "ConfigMap"})
		began, now := time.Now(), object{}
		tag, ok := call(http.MethodGet, lease, "", &now)
		if s := now.Spec; !ok || s.HolderIdentity != me && began.Before(s.RenewTime.Add(patience)) {
			continue
		}
		if mode == modeExitLate && expiredFor(-ttl/4) {
			// The replica has given up its lease and is shutting down, so it no longer renews the lease.
			continue
		}
		if _, ok := call(http.MethodPut, lease, tag, &object{"Lease", spec{me, int(ttl / time.Second), began}}); ok {
			if until.Swap(began.Add(ttl).UnixNano()) == 0 {
				go work()
			}
		}
	}
}

// fakeController returns a controller that runs runReplica against the fake API server serveObjects. lease names the Lease object that
// counts as its lock. If lease is empty, any Lease object counts.
func fakeController(t *testing.T, mode, lease string) harness.Exec {
	t.Helper()
	server := filepath.Join(t.TempDir(), "kube-apiserver")
	script := fmt.Sprintf("#!/bin/sh\n%s=serve exec %s -test.run '^TestKubernetes$' -- \"$@\"\n", kubernetesVariable, testBinary)
	require.NoError(t, os.WriteFile(server, []byte(script), 0o700))
	w := *counters.Workload()
	w.Kinds, w.Prefixes, w.Programs = nil, nil, func() []harness.Program { return nil }
	w.Locks = []harness.Lock{{Subject: harness.Subject{Name: "leader"}, Prefix: "/registry/leases/" + lease}}
	return harness.Exec{
		Name: "controller", Workloads: []*harness.Workload{&w}, Kubernetes: true, APIServer: server,
		AnyReplica: []string{"ConfigMap mine/beat-*"},
		Command:    fmt.Sprintf("%s='%s' exec %s -test.run '^TestKubernetes$'", kubernetesVariable, mode, testBinary),
	}
}

func TestControllerIsJudgedThroughAPIServer(t *testing.T) {
	testutil.Long(t)
	t.Parallel()
	for does, failed := range map[string][]string{modeExit: nil, modeKeepWorking: {"one owner"}, modePreconditions: nil} {
		t.Run(does, func(t *testing.T) {
			if does == modePreconditions {
				testutil.Nightly(t)
			}
			t.Parallel()
			lease := ""
			if does == modeExit {
				lease = "mine/operator"
			}
			controller := fakeController(t, does, lease)
			s := harness.Scenario{Name: "a-test", Clusters: oneMember, Body: func(w *harness.World) {
				alpha := w.Cluster("alpha")
				w.StartManager()
				w.RequireOwner(alpha)
				require.Equal(t, 2*time.Second, w.Timing().LeaseTTL, "as the Lease object has it")
				w.StartRival()
				sleep := w.Inject(fault.Pause(1))
				w.Sleep(2 * w.Timing().LeaseTTL)
				w.RequireOwner(alpha)
				cut := w.Inject(fault.BlackholeManager(alpha, 1))
				sleep.Heal()
				w.Sleep(w.Timing().LeaseTTL)
				cut.Heal()
				w.Sleep(w.Timing().LeaseTTL)
			}}
			r := runCompressed(t, s, controller)
			require.NotEqual(t, record.NotJudged, r.Outcome, r)
			require.Equal(t, failed, r.FailedChecks(), r)
			if failed != nil {
				require.Regexp(t, `replica 1 changed ConfigMap mine/tasks [\d.]+m?s after replica 2 had taken the lease`, r.String())
			}
			if does == modeExit {
				require.Contains(t, r.Record.Transcript(record.TranscriptOptions{}),
					"program 1 ended by itself, and is restarted after 0s")
			}
		})
	}
}
