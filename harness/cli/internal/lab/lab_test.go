package lab_test

import (
	"context"
	"encoding/json"
	"io"
	"net"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/bound"
	"github.com/stormwatch/stormwatch/harness/cli/internal/lab"
	"github.com/stormwatch/stormwatch/harness/internal/counters"
	"github.com/stormwatch/stormwatch/harness/record"
	"github.com/stormwatch/stormwatch/harness/schedule"
	"github.com/stormwatch/stormwatch/internal/testutil"
	"github.com/stormwatch/stormwatch/internal/testutil/realtime"
)

// testSession is a lab session that runs in the background during a test.
type testSession struct {
	t      testing.TB
	ready  lab.Ready
	token  string
	cancel context.CancelFunc
	ended  chan struct{}
	out    lab.Outcome
	err    error
}

// startSession starts a session and waits until its API answers. The session ends with the test, if not before.
func startSession(t testing.TB, o lab.Options) *testSession {
	t.Helper()
	ctx, cancel := context.WithCancel(context.Background())
	r := &testSession{t: t, token: o.Token, cancel: cancel, ended: make(chan struct{})}
	ready := make(chan lab.Ready, 1)
	o.Ready = func(r lab.Ready) { ready <- r }
	if o.Port == 0 {
		o.Port = -1
	}
	if len(o.Workloads) == 0 {
		o.Workloads = []*harness.Workload{counters.Workload()}
	}
	o.Dir = t.TempDir()
	go func() {
		defer close(r.ended)
		r.out, r.err = lab.Run(ctx, o)
	}()
	t.Cleanup(func() { r.finish() })
	select {
	case r.ready = <-ready:
	case <-r.ended:
		require.NoError(t, r.err)
		t.Fatalf("the session ended before it was ready: %s", r.out.Result)
	}
	return r
}

// finish ends the session and returns its outcome.
func (ts *testSession) finish() lab.Outcome {
	ts.cancel()
	<-ts.ended
	return ts.out
}

func (ts *testSession) client() lab.Client { return lab.Client{URL: ts.ready.URL, Token: ts.token} }

// state returns the session's current state.
func (ts *testSession) state() lab.State {
	ts.t.Helper()
	s, err := ts.client().State(ts.t.Context())
	require.NoError(ts.t, err)
	return s
}

// await polls the session's state until wanted returns true, and returns that state. It fails the test if that takes longer than within.
func (ts *testSession) await(what string, within time.Duration, wanted func(lab.State) bool) lab.State {
	ts.t.Helper()
	deadline := time.Now().Add(within)
	for {
		s := ts.state()
		if wanted(s) {
			return s
		}
		if time.Now().After(deadline) {
			text, _ := json.MarshalIndent(s, "", " ")
			ts.t.Fatalf("%s: not after %v: %s", what, within, text)
		}
		select {
		case <-time.After(bound.Production().Observe):
		case <-ts.ended:
			ts.t.Fatalf("%s: the session has ended: %v %v", what, ts.out.Result, ts.err)
		}
	}
}

// request makes a request and returns the status and the body of the answer.
func (ts *testSession) request(method, path, body string, headers ...string) (int, string) {
	ts.t.Helper()
	request, err := http.NewRequestWithContext(ts.t.Context(), method, ts.ready.URL+path, strings.NewReader(body))
	require.NoError(ts.t, err)
	request.Header.Set("Content-Type", "application/json")
	for i := 0; i < len(headers); i += 2 {
		request.Header.Set(headers[i], headers[i+1])
		if headers[i] == "Host" {
			request.Host = headers[i+1]
		}
	}
	client := http.Client{CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }}
	response, err := client.Do(request)
	require.NoError(ts.t, err)
	defer func() { _ = response.Body.Close() }()
	text, err := io.ReadAll(response.Body)
	require.NoError(ts.t, err)
	return response.StatusCode, string(text)
}

// pointPrefix returns the prefix of the paths of the session's failpoints. Sessions that run in the same process have different prefixes.
func (ts *testSession) pointPrefix() string {
	_, text := ts.request("PUT", "/failpoints/github.com/x/y", "return(1)")
	_, prefix, ok := strings.Cut(text, "want a path that begins with ")
	require.True(ts.t, ok, text)
	return strings.TrimSuffix(prefix, "\"}\n")
}

// alpha returns the specification of a single cluster, named alpha, with the given number of members.
func alpha(members int) []harness.Spec { return []harness.Spec{{Name: "alpha", Members: members}} }

func compressedTiming() *bound.Timing {
	t := bound.Compressed()
	return &t
}

// startFunc starts a lab session. The function repeat passes one to each attempt of a test.
type startFunc func(lab.Options) *testSession

// repeat calls play, which starts and drives a lab session. It then ends the session and returns its outcome. If a scheduling delay on the
// machine spoils the result, an assertion or a wait, repeat tries again; see [realtime.Repeat].
func repeat(t *testing.T, play func(testing.TB, startFunc)) (out lab.Outcome) {
	t.Helper()
	realtime.Repeat(t, func(a *realtime.Attempt) *harness.Result {
		var session *testSession
		start := func(o lab.Options) *testSession {
			session = startSession(t, o)
			session.t = a
			return session
		}
		a.Try(func() { play(a, start) })
		require.NotNil(a, session)

		out = session.finish()
		require.NoError(t, session.err)
		return out.Result
	})
	return out
}

// isStale reports whether the view of the first cluster is so stale that the final verdict must fail it. It adds a failover bound to the
// limit that the live state shows. The harness notices a silent member only once its answer is late, and may then raise the limit for a
// time that has already passed.
func isStale(s lab.State) bool {
	c, excused := s.Clusters[0], bound.Bounds{Timing: *compressedTiming()}.FailoverBound(3).Seconds()*1000
	return c.Allowed != nil && *c.Staleness > *c.Allowed+excused
}

func TestLabAPIErrors(t *testing.T) {
	testutil.SkipIfShort(t)
	t.Parallel()
	r := startSession(t, lab.Options{Clusters: alpha(1), Timing: compressedTiming()})
	host := strings.TrimPrefix(r.ready.URL, "http://")
	_, port, _ := strings.Cut(host, ":")
	points := "/failpoints/" + r.pointPrefix()
	for name, c := range map[string]struct {
		method, path, body string
		headers            []string
		status             int
		wantText           string
	}{
		"returns 404 for an unknown path":             {"GET", "/api/nothing", "", nil, 404, "there is nothing at /api/nothing"},
		"returns 405 for a GET of the fault endpoint": {"GET", "/api/fault", "", nil, 405, "want POST"},
		"returns 405 for a DELETE of the state":       {"DELETE", "/api/state", "", nil, 405, "want GET"},
		"returns 415 for a form instead of JSON": {
			"POST", "/api/fault", "fault=HangDisk",
			[]string{"Content-Type", "application/x-www-form-urlencoded"},
			415, "Content-Type: application/json",
		},
		"returns 400 for truncated JSON":               {"POST", "/api/fault", `{"fault":`, nil, 400, "invalid request body"},
		"returns 400 for an unknown JSON field":        {"POST", "/api/fault", `{"failure":"x"}`, nil, 400, `unknown field \"failure\"`},
		"returns 400 for a body with two JSON objects": {"POST", "/api/fault", `{} {}`, nil, 400, "more than one object"},
		"returns 413 for a body of 128 KiB": {
			"POST", "/api/fault", `{"fault":"` + strings.Repeat("x", 1<<17) + `"}`, nil, 413, "larger than",
		},
		"returns 400 and suggests the nearest name for a misspelt fault": {
			"POST", "/api/fault", `{"fault":"HungDisk(alpha/m1)"}`, nil, 400,
			`no fault is called \"HungDisk\"; the nearest: HangDisk`,
		},
		"returns 409 for a fault in an unknown cluster": {
			"POST", "/api/fault", `{"fault":"HangDisk(beta/m1)"}`, nil, 409, `no cluster \"beta\"`,
		},
		"returns 409 for a fault on an unknown member": {
			"POST", "/api/fault", `{"fault":"HangDisk(alpha/m7)"}`, nil, 409, `no member \"m7\"`,
		},
		"returns 404 for healing a fault that is not active": {"POST", "/api/heal", `{"id":7}`, nil, 404, "no such fault is in force"},
		"returns 400 for healing a misspelt fault":           {"POST", "/api/heal", `{"fault":"HungDisk"}`, nil, 400, "no fault is called"},
		"returns 404 for listing the faults of an unknown member": {
			"GET", "/api/faults?cluster=alpha&member=m9", "", nil, 404, `no member \"m9\"`,
		},
		"returns 400 for a timeline of zero seconds":  {"GET", "/api/lanes?last=0", "", nil, 400, "want a number from 5"},
		"returns 400 for a timeline that is too wide": {"GET", "/api/lanes?width=1000000", "", nil, 400, "want a number from 300"},
		"returns 421 for a foreign host name": {
			"GET", "/api/state", "", []string{"Host", "evil.example:" + port}, 421, "belong to this server",
		},
		"returns 421 for a foreign host name that begins with 127.0.0.1": {
			"GET", "/api/state", "", []string{"Host", "127.0.0.1.evil.example:" + port}, 421, "belong to this server",
		},
		"returns 403 for an origin on another port of localhost": {
			"POST", "/api/heal", "{}",
			[]string{"Host", "localhost:8080", "Origin", "http://localhost:8081"},
			403,
			"another origin",
		},
		"returns 421 for a foreign IP address as the host": {
			"GET", "/api/state", "", []string{"Host", "10.1.2.3:" + port}, 421, "belong to this server",
		},
		"returns 403 for a foreign origin": {"POST", "/api/heal", "{}", []string{"Origin", "http://evil.example"}, 403, "another origin"},
		"returns 403 for the origin null":  {"POST", "/api/heal", "{}", []string{"Origin", "null"}, 403, "another origin"},
		"returns 403 for a request that the browser marks as cross-site": {
			"GET", "/api/state", "", []string{"Sec-Fetch-Site", "cross-site"}, 403, "another origin",
		},
		"returns 400 for a failpoint of an unknown member": {
			"PUT", points + "alpha/m7/wal-save", `return("hang")`, nil, 400, `has no member`,
		},
		"returns 400 for a failpoint that would panic": {"PUT", points + "alpha/m1/wal-save", `panic`, nil, 400, "panic"},
		"returns 400 for a failpoint value without double quotes": {
			"PUT", points + "alpha/m1/watch-event", `return(drop)`, nil, 400, `want return(\"drop\"), with the double quotes`,
		},
		"returns 400 for a failpoint outside Stormwatch": {
			"PUT", "/failpoints/github.com/x/y", `return(1)`, nil, 400, "want a path that begins with stormwatch/",
		},
		"returns 405 for a POST to a failpoint": {"POST", points + "alpha/m1/wal-save", ``, nil, 405, "want GET, PUT, DELETE"},
	} {
		t.Run(name, func(t *testing.T) {
			status, text := r.request(c.method, c.path, c.body, c.headers...)
			require.Equal(t, c.status, status, text)
			var problem struct{ Error string }
			require.NoError(t, json.Unmarshal([]byte(text), &problem), text)
			require.Contains(t, text, c.wantText)
		})
	}
	require.Empty(t, r.state().Faults, "nothing of that was done")
	status, _ := r.request("GET", "/api/state", "", "Origin", r.ready.URL, "Sec-Fetch-Site", "same-origin")
	require.Equal(t, 200, status, "the live page's own requests pass")
	status, _ = r.request("GET", "/", "", "Sec-Fetch-Site", "cross-site", "Sec-Fetch-Mode", "navigate")
	require.Equal(t, 200, status, "a link may lead to the live page")
	out := r.finish()
	require.NoError(t, r.err)
	require.Equal(t, record.Skipped, out.Result.Outcome, out.Result.Cause)
}

// A fault that fails halfway through its injection would end a scenario. A lab session must keep its clusters running, and only ends as not
// judged.
func TestSessionSurvivesFailedCommand(t *testing.T) {
	testutil.SkipIfShort(t)
	t.Parallel()
	clusters := alpha(1)
	clusters[0].Auth = true
	idle := &harness.Workload{Name: "idle", Programs: func() []harness.Program { return nil }}
	r := startSession(t, lab.Options{Clusters: clusters, Timing: compressedTiming(), Workloads: []*harness.Workload{idle}})
	// The workload writes nothing, so Backup also gets tested on an empty cluster.
	for _, f := range []string{"Backup(alpha)", "SlowApply(alpha/m1, 1h0m0s)"} {
		_, err := r.client().Fault(t.Context(), f)
		require.NoError(t, err)
	}
	_, err := r.client().Fault(t.Context(), "ChangePassword(alpha)")
	require.ErrorContains(t, err, "the session continues, but will not be judged")
	_, err = r.client().Heal(t.Context(), lab.Heal{})
	require.NoError(t, err)
	out := r.finish()
	require.NoError(t, r.err)
	require.Equal(t, record.NotJudged, out.Result.Outcome, out.Result)
	require.Contains(t, out.Result.Cause, "cannot tell which password the client has")
}

// The lab must accept requests through an SSH tunnel. The tunnel listens on its own port, so the Host and Origin headers have another port
// than the lab's.
func TestLabWorksThroughTunnel(t *testing.T) {
	t.Parallel()
	r := startSession(t, lab.Options{Clusters: alpha(1), Timing: compressedTiming()})
	near, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	defer near.Close()
	far := strings.TrimPrefix(r.ready.URL, "http://")
	go func() {
		for {
			from, err := near.Accept()
			if err != nil {
				return
			}
			to, err := net.Dial("tcp", far)
			if err != nil {
				_ = from.Close()
				continue
			}
			go func() { _, _ = io.Copy(to, from); _ = to.Close() }()
			go func() { _, _ = io.Copy(from, to); _ = from.Close() }()
		}
	}()
	_, port, err := net.SplitHostPort(near.Addr().String())
	require.NoError(t, err)
	for _, host := range []string{"127.0.0.1", "localhost"} {
		r.ready.URL = "http://" + host + ":" + port
		status, text := r.request("POST", "/api/heal", "{}", "Origin", r.ready.URL)
		require.Equal(t, 200, status, text)
	}
}

func TestLabTokenAuthentication(t *testing.T) {
	testutil.SkipIfShort(t)
	t.Parallel()
	r := startSession(t, lab.Options{Clusters: alpha(1), Timing: compressedTiming(), Token: "sixteen-or-longer"})
	status, text := r.request("GET", "/api/state", "")
	require.Equal(t, 401, status, text)
	require.Contains(t, text, "Authorization: Bearer")
	for _, wrong := range []string{"Bearer sixteen-or-longe", "Bearer sixteen-or-longer!", "sixteen-or-longer", "Bearer "} {
		status, _ = r.request("GET", "/api/state", "", "Authorization", wrong)
		require.Equal(t, 401, status, wrong)
	}
	status, _ = r.request("GET", "/?token=wrong", "")
	require.Equal(t, 401, status)
	status, _ = r.request("GET", "/?token=sixteen-or-longer", "")
	require.Equal(t, 303, status, "the browser is led to the page, with a cookie")
	status, _ = r.request("GET", "/api/state", "", "Cookie", "stormwatch-lab=sixteen-or-longer")
	require.Equal(t, 200, status)
	status, _ = r.request("GET", "/failpoints/", "", "Cookie", "stormwatch-lab=sixteen-or-longe")
	require.Equal(t, 401, status, "failpoint's handler is behind the same guard")
	require.Equal(t, "alpha", r.state().Clusters[0].Cluster, "the client presents it")
}

func TestNonLoopbackAddressRequiresToken(t *testing.T) {
	t.Parallel()
	for _, address := range []string{"0.0.0.0:0", ":0", "[::]:0", "192.0.2.1:0"} {
		_, err := lab.Run(t.Context(),
			lab.Options{Clusters: alpha(1), Listen: address, Workloads: []*harness.Workload{counters.Workload()}})
		require.ErrorContains(t, err, "must present a token", address)
	}
	for address, wantText := range map[string]string{"localhost": "want HOST:PORT", "localhost:http": "want a number"} {
		_, err := lab.Run(t.Context(), lab.Options{Clusters: alpha(1), Listen: address})
		require.ErrorContains(t, err, wantText)
	}
}

func TestSessionIsJudgedAndReplayable(t *testing.T) {
	testutil.SkipIfShort(t)
	t.Parallel()
	out := repeat(t, sessionWithAHungDisk)
	require.Equal(t, record.Failed, out.Result.Outcome, out.Result)
	require.Contains(t, out.Result.FailedChecks(), "freshness")
	require.Len(t, out.Done.Steps, 1)
	read, err := schedule.Parse(out.Done.String())
	require.NoError(t, err)
	require.Equal(t, out.Done.String(), read.String(), "what was done reads back")
	require.Equal(t, "HangDisk(alpha/leader)", strings.Replace(read.Steps[0].Action.String(), "watched", "leader", 1))
	require.Positive(t, read.Steps[0].For)
	require.NotContains(t, out.Result.String(), "still there", "failpoint's switch was switched off in the end")
}

func sessionWithAHungDisk(t testing.TB, start startFunc) {
	r := start(lab.Options{Clusters: alpha(3), Timing: compressedTiming(), Candidate: counters.Watching()})
	limit := bound.Bounds{Timing: *compressedTiming()}.Start(3)
	s := r.await("the manager joins", 2*limit, func(s lab.State) bool { return s.Joined != nil && s.Clusters[0].Leader != "" })
	require.Equal(t, "watching", s.Manager)
	injected, err := r.client().Fault(t.Context(), "HangDisk( alpha/watched )")
	require.NoError(t, err)
	require.Equal(t, "HangDisk(alpha/watched)", injected.Fault)
	require.Regexp(t, `^HangDisk\(alpha/m\d\)$`, injected.Text)
	s = r.state()
	require.Equal(t, []lab.ActiveFault{injected}, s.Faults)
	r.await("the view is stale", 2*bound.Bounds{Timing: *compressedTiming()}.FaultEstimate()+limit, isStale)
	_, text := r.request("GET",
		"/failpoints/"+r.pointPrefix()+strings.TrimSuffix(strings.TrimPrefix(injected.Text, "HangDisk("), ")")+"/wal-save", "")
	require.Equal(t, "return(\"hang\")\n", text, "failpoint's handler shows the same switches")
	status, _ := r.request("PUT", "/failpoints/"+r.pointPrefix()+"alpha/m1/progress-request", `return("drop")`)
	require.Equal(t, 204, status)
	require.Equal(t, []string{r.pointPrefix() + "alpha/m1/progress-request"}, r.state().Switches)
	healed, err := r.client().Heal(t.Context(), lab.Heal{Fault: injected.Text})
	require.NoError(t, err)
	require.Equal(t, []lab.ActiveFault{injected}, healed)
	healed, err = r.client().Heal(t.Context(), lab.Heal{})
	require.NoError(t, err)
	require.Empty(t, healed)
}

func TestScheduleRecordsLeaderByRole(t *testing.T) {
	testutil.SkipIfShort(t)
	t.Parallel()
	r := startSession(t, lab.Options{Clusters: alpha(3), Timing: compressedTiming()})
	leader := r.await("a leader", time.Minute, func(s lab.State) bool { return s.Clusters[0].Leader != "" }).Clusters[0].Leader
	injected, err := r.client().Fault(t.Context(), "HangDisk(alpha/"+leader+")")
	require.NoError(t, err)
	s := r.await("another leads", time.Minute, func(s lab.State) bool {
		return s.Clusters[0].Leader != "" && s.Clusters[0].Leader != leader
	})
	for _, m := range s.Clusters[0].Members {
		require.Equal(t, m.Member == leader, len(m.Faults) > 0, m.Member)
		if m.Member == leader {
			require.True(t, m.Believes, "a leader whose disk hangs still believes that it leads")
			require.Equal(t, []string{injected.Text}, m.Faults)
		}
	}
	_, err = r.client().Heal(t.Context(), lab.Heal{ID: injected.ID})
	require.NoError(t, err)
	_, text := r.request("GET", "/api/schedule", "")
	require.Contains(t, text, `HangDisk(alpha/leader)\n`)
	out := r.finish()
	require.Equal(t, record.Skipped, out.Result.Outcome, out.Result.Cause)
	require.Contains(t, out.Done.String(), "HangDisk(alpha/leader)\nuntil ")
	require.Contains(t, out.Done.String(), "it was HangDisk(alpha/"+leader+").")
}

func TestStateKeepsKilledMembersTerm(t *testing.T) {
	testutil.SkipIfShort(t)
	t.Parallel()
	r := startSession(t, lab.Options{Clusters: alpha(1), Timing: compressedTiming()})
	before := r.await("a leader", time.Minute, func(s lab.State) bool { return s.Clusters[0].Members[0].Believes }).Clusters[0].Term
	_, err := r.client().Fault(t.Context(), "Kill(alpha/m1)")
	require.NoError(t, err)
	down := r.await("the member is down", time.Minute, func(s lab.State) bool { return !s.Clusters[0].Members[0].Up })
	require.NotZero(t, before)
	require.Equal(t, before, down.Clusters[0].Members[0].Term)
}

func TestStateShowsFollowersNewTerm(t *testing.T) {
	testutil.SkipIfShort(t)
	t.Parallel()
	r := startSession(t, lab.Options{Clusters: alpha(3), Timing: compressedTiming()})
	before := r.await("a leader", time.Minute, func(s lab.State) bool { return s.Clusters[0].Leader != "" }).Clusters[0].Term
	_, err := r.client().Fault(t.Context(), "MoveLeader(alpha/follower)")
	require.NoError(t, err)
	r.await("all members show a newer term", 10*time.Second, func(s lab.State) bool {
		return !slices.ContainsFunc(s.Clusters[0].Members, func(m lab.MemberState) bool { return m.Term <= before })
	})
}
