//go:build unix

package cli

import (
	"context"
	"io"
	"io/fs"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/internal/shell"
	"github.com/stormwatch/stormwatch/internal/testutil"
)

// secret must not appear in any output.
const secret = "hunter2"

// serveFailingView starts an HTTP server that serves view for the given number of requests, and then answers with each kind of error in
// turn. The errors echo the request's password and URL. Creating the file restart resets the count, for a run that is repeated after a
// scheduling delay.
func serveFailingView(t *testing.T, view string, times int64) (url, restart string) {
	restart = filepath.Join(t.TempDir(), "restart")
	var requests atomic.Int64
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if os.Remove(restart) == nil {
			requests.Store(0)
		}

		_, password, _ := r.BasicAuth()
		echo := password + " " + r.URL.String()
		n := requests.Add(1) - times
		switch {
		case password != secret || r.URL.Query().Get("token") != secret:
			t.Errorf("the service was sent %s", echo)
		case n <= 0:
			_, _ = w.Write([]byte(view))
		case n <= 2: // the first two errors are timeouts
			<-r.Context().Done()
		case n%7 == 0:
			http.Error(w, echo, http.StatusUnauthorized)
		case n%7 == 1:
			http.Error(w, echo, http.StatusInternalServerError)
		case n%7 == 2:
			_, _ = w.Write([]byte(echo))
		case n%7 == 3:
			_, _ = w.Write([]byte(`{"` + echo + `": 1}`))
		case n%7 == 4:
			http.Redirect(w, r, "http://elsewhere.invalid"+r.URL.String(), http.StatusFound)
		default:
			panic(http.ErrAbortHandler) // abort two requests in a row, because Go's HTTP client retries once
		}
	}))
	t.Cleanup(server.Close)
	return strings.Replace(server.URL, "://", "://me:"+secret+"@", 1) + "/view?token=" + secret, restart
}

// requireNoSecret requires that the secret appears neither in the command's output nor in any file below dir.
func requireNoSecret(t *testing.T, dir string, r callResult) {
	t.Helper()
	require.NotContains(t, r.stdout, secret)
	require.NotContains(t, r.stderr, secret)
	require.NoError(t, filepath.WalkDir(dir, func(name string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() {
			return err
		}
		text, err := os.ReadFile(name)
		require.NotContains(t, string(text), secret, name)
		return err
	}))
}

// outputFlagsIn returns the flags that make a command write each kind of result file into dir.
func outputFlagsIn(dir string) (flags []string) {
	for _, flag := range []string{"json", "record", "report", "junit"} {
		flags = append(flags, "--"+flag, filepath.Join(dir, flag))
	}
	return flags
}

func TestOutputHidesSecretsInFlags(t *testing.T) {
	testutil.Long(t)
	t.Parallel()
	var (
		refused = "http://me:" + secret + "@" + refusingAddress(t) + "/view?token=" + secret
		client  = "echo cannot log in with " + secret + " >&2; sleep 600 # --password " + secret + " {alpha}"
	)
	short := []string{"--ready-within", "1s"}
	for name, test := range map[string]struct {
		args     []string // {dir} is a new directory
		wantText string   // text that the output must still contain after masking
	}{
		"run masks the credentials of a view URL that refuses connections": {
			append([]string{"run", "calm", "--exec", client, "--view", refused}, short...),
			"the view at http://***@" + refusingAddress(t) + "/view?token=***: ",
		},
		"run masks a password that the program prints": {
			append([]string{"run", "calm", "--exec", client}, short...), "cannot log in with ***",
		},
		"run hides a password in a command that cannot start": {
			[]string{"run", "calm", "--exec", "PASSWORD=" + secret + "; ./no-such-client $PASSWORD {alpha}"}, "no-such-client",
		},
		"run hides a password in the --ask command": {
			append([]string{"run", "calm", "--exec", client, "--ask", "./ask -p" + secret}, short...), "no view of alpha",
		},
		"run hides a password when an output file cannot be opened": {
			[]string{"run", "calm", "--exec", client, "--json", "{dir}/none/x"}, "--json: open",
		},
		"run hides a password in an invalid view URL": {
			[]string{"run", "--exec", client, "--view", "http://me:x/" + secret + "@127.0.0.1"}, "want a URL such as",
		},
		"replay masks a password in the schedule's command": {
			[]string{"replay", "manager --exec 'client --password " + secret + " {alpha}'; until 1s"},
			"client --password *** {alpha}",
		},
		"bench masks a password in the program's command": {
			append([]string{"bench", "--runs", "1", "--case", "leader-killed", "--exec", client}, short...),
			"--password *** {alpha}",
		},
		"soak keeps a password out of its output and its files": {
			append([]string{"soak", "--seeds", "1-1", "--out", "{dir}/soak", "--exec", client}, short...), "the results are in",
		},
		"shrink masks a password that the program prints": {
			append([]string{"shrink", "HangDisk(alpha/leader) for 1s", "--exec", client}, short...), "cannot log in with ***",
		},
		"attend hides the password of an endpoint that does not answer": {
			[]string{"attend", "--endpoints", "http://me:" + secret + "@" + refusingAddress(t), "--watches", "/", "--view", refused},
			"no endpoint has answered within 5s: " + refusingAddress(t) + ": ",
		},
		"attend hides the password of an invalid endpoint": {
			[]string{"attend", "--endpoints", "me:" + secret + "@" + refusingAddress(t), "--watches", "/"}, "want URLs such as",
		},
		"attend hides a password that is given in --user": {
			[]string{"attend", "--endpoints", "http://" + refusingAddress(t), "--watches", "/", "--user", "me:" + secret},
			"--password-file",
		},
		"heal masks the credentials in the address of a lab": {
			[]string{"heal", "--addr", "http://me:" + secret + "@" + refusingAddress(t) + "/?token=" + secret},
			"no lab answers at http://***@" + refusingAddress(t) + "/",
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			dir := t.TempDir()
			for i := range test.args {
				test.args[i] = strings.Replace(test.args[i], "{dir}", dir, 1)
			}
			r := call(t.Context(), test.args...)
			require.NotEqual(t, exitPassed, r.code)
			require.Contains(t, r.stdout+r.stderr, test.wantText)
			requireNoSecret(t, dir, r)
		})
	}
}

func TestUsageErrorsHideSecrets(t *testing.T) {
	t.Parallel()
	const write = `/shop/db={"password":"` + secret + `"}`
	for wantText, args := range map[string][]string{
		"--env: want NAME=VALUE": {"run", "calm", "--exec", "false {alpha}", "--env", "DB_PASSWORD:" + secret},
		"no scenario is called":  {"run", "--exec", "false {alpha}", "--env", "A=b", "DB_PASSWORD=" + secret},
		"{id} or {n}":            {"run", "calm", "--exec", "false {alpha}", "--write", write},
		"want a ConfigMap":       {"run", "calm", "--exec", "false", "--kubernetes", "--write", write + "{n}"},
		"{n} or {id}":            {"attend", "--endpoints", "http://" + refusingAddress(t), "--watches", "/", "--write", write},
	} {
		t.Run(wantText, func(t *testing.T) {
			r := call(t.Context(), args...)
			require.Equal(t, exitUsage, r.code)
			require.Contains(t, r.stderr, wantText)
			require.NotContains(t, r.stdout+r.stderr, secret)
		})
	}
}

// Earlier versions saved the program's command in soak.json with its secrets. merge and --resume must mask the secret in such a file, and
// --resume must accept the command when the user types it again.
func TestSoakResumesWithRetypedSecret(t *testing.T) {
	testutil.Long(t)
	t.Parallel()
	dir := t.TempDir()
	program := []string{"--exec", "exit 1 # --password " + secret + " {alpha}"}
	soak := []string{"soak", "--seeds", "1-1", "--out", dir}
	call(t.Context(), append(soak, program...)...)
	file := filepath.Join(dir, "soak.json")
	kept, err := os.ReadFile(file)
	require.NoError(t, err)
	require.Contains(t, string(kept), "--password ***")
	require.NoError(t, os.WriteFile(file, []byte(strings.Replace(string(kept), "***", secret, 1)), 0o600))

	r := call(t.Context(), "merge", dir)
	require.Contains(t, r.stdout, "--password ***")
	require.NotContains(t, r.stdout+r.stderr, secret)
	r = call(t.Context(), append(soak, "--resume")...)
	require.Equal(t, exitUsage, r.code)
	require.Contains(t, r.stderr, "--password *** {alpha}': *** hides a secret or a word that was not saved; type it again")
	r = call(t.Context(), append(append(soak, "--resume"), program...)...)
	require.Equal(t, exitNotJudged, r.code, r.stderr)
	require.Contains(t, r.stdout, "--password ***")
	require.NotContains(t, r.stdout+r.stderr, secret)
}

func TestViewErrorsHideURLSecrets(t *testing.T) {
	testutil.SkipIfShort(t)
	t.Parallel()
	dir := t.TempDir()
	view, restart := serveFailingView(t, `{"clusters": [{"cluster": "alpha"}]}`, 20)
	r := call(t.Context(), append(outputFlagsIn(dir), "try", "cluster alpha 1; until 3s",
		"--exec", "touch "+shell.Quote(restart)+"; PASSWORD="+secret+"; [ ${#PASSWORD} = 7 ] && exec sleep 600 # {alpha}",
		"--view", view, "--kinds", "none", "--owns", "leader=/l/",
		"--transcript",
		"--verbose")...)
	endIfStalled(t, r)
	require.Equal(t, exitFailed, r.code, r.stderr)
	for _, kind := range []string{
		"Client.Timeout", "401 Unauthorized", "500 Internal", "invalid character", "unknown field", "you did not specify", "EOF",
	} {
		require.Contains(t, r.stdout, kind)
	}
	require.Regexp(t, `again: .* --view 'http://\*\*\*@127\.0\.0\.1:\d+/view\?token=\*\*\*'`, r.stdout)
	requireNoSecret(t, dir, r)
}

func TestLabAndAttendHideURLSecrets(t *testing.T) {
	testutil.SkipIfShort(t)
	t.Parallel()
	ctx, end := context.WithCancel(t.Context())
	defer end()
	labView, _ := serveFailingView(t, `{}`, 0)
	attendView, _ := serveFailingView(t, `{"clusters": [{"cluster": "alpha", "keys": {"/a": "1"}}]}`, 1)
	lab := startLab(ctx, t, "Ctrl-C ends", "--clusters", "alpha", "--members", "1", "--write", "/a={n}", "--view", labView)
	at := regexp.MustCompile(`(?m)^alpha (http://\S+)\npage (http://\S+)$`).FindStringSubmatch(lab.stdout.String())
	require.Len(t, at, 3, &lab.stdout)
	free, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	require.NoError(t, free.Close())
	metrics := free.Addr().String()

	dir, attending, stop := t.TempDir(), make(chan callResult), context.CancelFunc(nil)
	ctx, stop = context.WithCancel(ctx)
	go func() {
		attending <- call(ctx, append(outputFlagsIn(dir), "attend", "--endpoints", at[1], "--watches", "/a", "--metrics", metrics,
			"--view", attendView)...)
	}()
	read := func(url string) string {
		answer, err := http.Get(url)
		if err != nil {
			return ""
		}
		defer answer.Body.Close()
		text, _ := io.ReadAll(answer.Body)
		require.NotContains(t, string(text), secret)
		return string(text)
	}
	require.Eventually(t, func() bool {
		return strings.Contains(read("http://"+metrics+"/metrics"), `stormwatch_program_answers{cluster="etcd",program="1"} 0`)
	}, time.Minute, 100*time.Millisecond)
	require.Contains(t, read(at[2]+"/api/state"), `"waiting":"`)
	read(at[2])
	stop()
	r := <-attending
	require.Contains(t, r.stderr, "attending http://***@127.0.0.1:")
	require.Contains(t, r.stderr, "program 1 does not answer, and is not checked until it does: ")
	requireNoSecret(t, dir, r)
	end()
	<-lab.done
	requireNoSecret(t, dir, callResult{lab.code, lab.stdout.String(), lab.stderr.String()})
}
