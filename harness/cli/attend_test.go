package cli

import (
	"context"
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/internal/model/rule"
	"github.com/stormwatch/stormwatch/harness/record"
	"github.com/stormwatch/stormwatch/internal/testutil"
)

// The endpoints use port 0, on which no server can listen. If attend accepts bad flags by mistake, it therefore reaches no real etcd.
func TestAttendUsageErrors(t *testing.T) {
	missing, empty := filepath.Join(t.TempDir(), "missing"), filepath.Join(t.TempDir(), "empty")
	require.NoError(t, os.WriteFile(empty, nil, 0o600))
	for _, test := range []struct {
		flags    []string
		wantText string
	}{
		{nil, "want --endpoints"},
		{[]string{"--endpoints", "http://localhost:0"}, "want --watches"},
		{[]string{"--endpoints", "localhost:0", "--watches", "/"}, "want URLs such as https://etcd-1:2379"},
		{[]string{"--endpoints", "http://localhost:0", "--watches", "/", "--view", "my-service"}, "want a URL such as"},
		{[]string{"--endpoints", "http://localhost:0", "--watches", "/", "--write", "/probe"}, "a value with {n} or {id} in it"},
		{[]string{"--endpoints", "http://localhost:0", "--watches", "/", "--user", "reader"}, "want --user and --password-file together"},
		{
			[]string{"--endpoints", "http://localhost:0", "--watches", "/", "--user", "reader", "--password-file", missing},
			"--password-file",
		},
		{[]string{"--endpoints", "https://localhost:0", "--watches", "/", "--cert", missing}, "want --cert and --key together"},
		{[]string{"--endpoints", "https://localhost:0", "--watches", "/", "--cacert", missing}, "--cacert"},
		{[]string{"--endpoints", "https://localhost:0", "--watches", "/", "--cacert", empty}, "has no certificate"},
		{[]string{"--endpoints", "http://localhost:0", "--watches", "/", "--cluster", ""}, "--cluster"},
		{[]string{"--endpoints", "http://localhost:0", "--watches", "/", "--view", ""}, `--view "": want a URL`},
		{[]string{"--endpoints", "http://localhost:0", "--watches", "/", "--ask", " "}, `--ask " ": want a command`},
		{[]string{"--endpoints", "http://localhost:0", "--watches", ""}, `--watches "": want a prefix`},
		{[]string{"--endpoints", "http://localhost:0", "--watches", " /services/"}, `--watches " /services/": want a prefix`},
		{[]string{"--endpoints", "http://a:0, http://b:0", "--watches", "/"}, `--endpoints " http://b:0": want URLs`},
		{[]string{"--endpoints", "http://localhost:0", "--watches", "/", "--for", "-1s"}, "must not be negative"},
		{[]string{"--endpoints", "http://localhost:0", "--watches", "/", "--metrics", "9847"}, "want an address and a port"},
		{[]string{"--endpoints", "http://localhost:0", "--owns", "leader"}, "want a name and a key prefix"},
		{[]string{"--endpoints", "http://localhost:0", "--probe", ""}, `--probe "": want a command`},
		{[]string{"--endpoints", "http://localhost:0", "--leads", "true"}, "--leads needs one --owns"},
		{[]string{"--endpoints", "http://localhost:0", "--probe", "true", "--owns", "a=/a"}, "--owns needs --leads"},
		{[]string{"--endpoints", "http://localhost:0", "--probe", "true", "--watches", "/"}, "leave --watches out"},
		{[]string{"--endpoints", "http://localhost:0", "--leads", "true", "--owns", "a=/a", "--write", "/b={n}"}, "needs a --probe"},
		{
			[]string{"--endpoints", "http://localhost:0", "--probe", "true", "--probe", "true", "--leads", "true", "--owns", "a=/a"},
			"one --leads for each of the 2 instances",
		},
	} {
		got := call(t.Context(), append([]string{"attend"}, test.flags...)...)
		require.Equal(t, exitUsage, got.code, test.flags)
		require.Contains(t, got.stderr, test.wantText, test.flags)
	}
}

// serveKeys starts an HTTP server that answers each request with the current keys below prefix, and returns the server's URL.
func serveKeys(t *testing.T, client *clientv3.Client, prefix string) (view string) {
	t.Helper()
	service := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		keys := map[string]string{}
		if read, err := client.Get(r.Context(), prefix, clientv3.WithPrefix()); err == nil {
			for _, kv := range read.Kvs {
				keys[string(kv.Key)] = string(kv.Value)
			}
		}
		_ = json.NewEncoder(w).Encode(map[string]any{"clusters": []any{map[string]any{"cluster": "etcd", "keys": keys}}})
	}))
	t.Cleanup(service.Close)
	return service.URL
}

func TestAttendJudgesOnlyWithWrites(t *testing.T) {
	testutil.Long(t)
	t.Parallel()
	ctx, end := context.WithCancel(t.Context())
	defer end()
	s := startLab(ctx, t, "Ctrl-C ends", "--clusters", "alpha", "--members", "1", "--write", "/app/limit={n}")
	endpoint := regexp.MustCompile(`(?m)^alpha (http://\S+)$`).FindStringSubmatch(s.stdout.String())[1]
	client, err := clientv3.New(clientv3.Config{Endpoints: []string{endpoint}})
	require.NoError(t, err)
	defer client.Close()
	_, err = client.Put(ctx, "/quiet/one", "1")
	require.NoError(t, err)
	attend := func(prefix string, more ...string) callResult {
		return call(ctx, append([]string{
			"attend", "--endpoints", endpoint, "--watches", prefix, "--view", serveKeys(t, client, prefix), "--for", "3s",
		}, more...)...)
	}
	quiet := attend("/quiet/")
	require.Equal(t, exitNotJudged, quiet.code, "%s%s", quiet.stdout, quiet.stderr)
	require.Contains(t, quiet.stdout, "nothing that the programs show was written", quiet.stderr)

	refused := attend("/quiet/", "--write", "/quiet/one={n}")
	require.Equal(t, exitUsage, refused.code, "%s%s", refused.stdout, refused.stderr)
	require.Contains(t, refused.stderr, `--write "/quiet/one": the key exists`)

	kept := filepath.Join(t.TempDir(), "runs.jsonl")
	written := attend("/app/", "--record", kept)
	require.Equal(t, exitPassed, written.code, "%s%s", written.stdout, written.stderr)
	require.Regexp(t, `\ANo member was silent or behind for more than 2s, so this does not show`, written.stdout)
	runs, err := readAllRuns(kept)
	require.NoError(t, err)
	require.Equal(t, "external", runs[0].Engine)
	end()
	<-s.done
}

func TestAttendNeedsAnAnswerAtTheEnd(t *testing.T) {
	testutil.Long(t)
	t.Parallel()
	ctx, end := context.WithCancel(t.Context())
	defer end()
	s := startLab(ctx, t, "Ctrl-C ends", "--clusters", "alpha", "--members", "1", "--write", "/app/limit={n}")
	endpoint := regexp.MustCompile(`(?m)^alpha (http://\S+)$`).FindStringSubmatch(s.stdout.String())[1]
	answersOnce := "mkdir " + filepath.Join(t.TempDir(), "asked") + ` && echo '{"clusters":[{"cluster":"etcd","keys":{"/app/limit":"1"}}]}'`

	got := call(ctx, "attend", "--endpoints", endpoint, "--watches", "/app/", "--ask", answersOnce, "--within", "1m", "--for", "10s")
	require.Equal(t, exitNotJudged, got.code, "%s%s", got.stdout, got.stderr)
	require.Contains(t, got.stdout, "program 1 had not returned at the end")
	end()
	<-s.done
}

func TestAttendReportsEachFailureOnce(t *testing.T) {
	p := attendResults{flags: &attendFlags{views: []string{"http://one/view", "http://two/view"}}, reportedUntil: map[string]time.Time{}}
	began, second := time.Date(2026, 12, 22, 3, 0, 0, 0, time.UTC), time.Second
	old := func(program string, at time.Duration, wrong ...record.Violation) record.Verdict {
		evidence := program + "the view was old"
		return record.Verdict{Check: "freshness", Outcome: record.Failed, Manager: 2, At: at, Violations: wrong, Evidence: evidence}
	}
	first := old("manager 2 (http://two/view): ", 60*second, record.Violation{From: 60 * second, To: 70 * second})
	require.Empty(t, p.newFailures(began, first, 50*second), "it may not be settled")
	require.Equal(t, []string{"manager 2 (http://two/view): the view was old"}, p.newFailures(began, first, 65*second))
	first.Violations[0].To = 90 * second
	require.Empty(t, p.newFailures(began, first, 100*second), "it continues")
	next := old("", 20*second, record.Violation{From: 20 * second, To: 50 * second})
	require.Empty(t, p.newFailures(began.Add(40*second), next, time.Hour), "the next part has it too")
	later := old("", 60*second, first.Violations[0], record.Violation{From: 600 * second, To: 605 * second})
	require.Equal(t, []string{"manager 2 (http://two/view): again since 03:10:00"}, p.newFailures(began, later, time.Hour))
	require.Equal(t, "manager 1 (http://one/view): ", p.flags.programPrefix(&record.Verdict{Check: "freshness", Outcome: record.Failed}))
	require.Empty(t, p.flags.programPrefix(&record.Verdict{Check: "one owner", Outcome: record.Failed}), "both own it")
}

func TestAttendNeverPassesAfterPrintedFailure(t *testing.T) {
	recordWith := func(outcome record.Outcome) *record.Record {
		r := record.Empty()
		r.End = time.Minute
		r.Requirements = []record.RequirementResult{{Verdict: record.Verdict{Check: rule.Freshness, Outcome: outcome}}}
		return r
	}
	var printed []string
	parts := attendResults{flags: &attendFlags{}, reportedUntil: map[string]time.Time{}, lastFailure: map[time.Time]record.Verdict{}}
	parts.report = func(what string) { printed = append(printed, what) }
	began := time.Now()

	parts.judge(began, recordWith(record.Failed), false)
	parts.judge(began, recordWith(record.Passed), true)
	parts.judge(began.Add(time.Hour), recordWith(record.Passed), true)

	require.Len(t, printed, 1)
	require.Contains(t, parts.results[0].Cause, "the failure that was printed earlier")
	require.Equal(t, record.Passed, parts.results[1].Outcome)
	require.ErrorIs(t, resultsError(decisiveParts(parts.results)), errNotJudged)
}

func TestAttendWarnsAboutSuspiciousFlags(t *testing.T) {
	for want, a := range map[string]attendFlags{
		"":                   {watches: []string{"/a/"}, write: "/a/probe={n}", within: 2 * time.Second},
		"2s is safe":         {within: time.Second},
		"no program has to ": {watches: []string{"/a/"}, write: "/b/probe={n}"},
	} {
		var got string
		a.warn(func(what string) { got += what })
		require.Contains(t, got, want)
		require.Equal(t, want == "", got == "", got)
	}
}

func TestQuietHourDoesNotAffectOutcome(t *testing.T) {
	quiet := &harness.Result{Outcome: record.NotJudged, Verdicts: []record.Verdict{{Check: "load", Outcome: record.NotJudged}}}
	unjudged := func(check, why string) *harness.Result {
		return &harness.Result{Outcome: record.NotJudged, Verdicts: []record.Verdict{{Check: check, Outcome: record.NotJudged, Rule: why}}}
	}
	away := unjudged("availability", rule.NotReturned)
	broken := &harness.Result{Outcome: record.NotJudged, Cause: "the disk is full"}
	passed, failed := &harness.Result{Outcome: record.Passed}, &harness.Result{Outcome: record.Failed}
	for _, test := range []struct {
		hours []*harness.Result
		want  error
	}{
		{[]*harness.Result{quiet, passed, quiet}, nil},
		{[]*harness.Result{quiet, failed}, errFailed},
		{[]*harness.Result{quiet, quiet}, errNotJudged},
		{[]*harness.Result{broken, passed}, errNotJudged},
		{[]*harness.Result{away, passed}, nil},
		{[]*harness.Result{passed, away}, errNotJudged},
		{[]*harness.Result{failed, away}, errFailed},
		{[]*harness.Result{unjudged("load", rule.QuietDisruption), passed}, errNotJudged},
	} {
		require.ErrorIs(t, resultsError(decisiveParts(test.hours)), test.want)
	}
}

// A password file that is moved into place keeps its modification time, so it may look older than the file that it replaces. The new
// password must be loaded all the same.
func TestCredentialsReloadFromOlderFile(t *testing.T) {
	file := filepath.Join(t.TempDir(), "password")
	c := credentials{endpoints: []string{"http://localhost:0", "https://localhost:0"}, user: "reader", passwordFile: file}
	for i, password := range []string{"one", "two", "three"} {
		require.NoError(t, os.WriteFile(file, []byte(password+"\n"), 0o600))
		written := time.Now().Add(-time.Duration(i) * time.Hour)
		require.NoError(t, os.Chtimes(file, written, written))
		config, err := c.load()
		require.NoError(t, err)
		require.Equal(t, password, config.Password)
		require.NotNil(t, config.TLS, "the second endpoint needs it")
	}
}

func TestAttendJudgesLongSessionByTheHour(t *testing.T) {
	for name, c := range map[string]struct{ duration, want time.Duration }{
		"judges each hour separately without --for":            {0, time.Hour},
		"judges a session of 90 minutes as a whole":            {90 * time.Minute, 91 * time.Minute},
		"judges each hour of an eight-hour session separately": {8 * time.Hour, time.Hour},
	} {
		a := attendFlags{cluster: "etcd", duration: c.duration}
		o, _ := a.options(nil) // the missing endpoints do not matter here
		require.Equal(t, c.want, o.Window, name)
	}
}
