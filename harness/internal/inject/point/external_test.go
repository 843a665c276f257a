package point

import (
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pingcap/failpoint"
)

// httpRequest sends a request for the failpoint p to the HTTP handler of package failpoint.
func httpRequest(t *testing.T, method string, p Path, terms string) *httptest.ResponseRecorder {
	t.Helper()
	resp := httptest.NewRecorder()
	new(failpoint.HttpHandler).ServeHTTP(resp, httptest.NewRequest(method, "/"+string(p), strings.NewReader(terms)))
	return resp
}

func TestHTTPHandlerEnablesSwitch(t *testing.T) {
	inBubble(t, func(t *testing.T, b *Board, p Path) {
		if answer := httpRequest(t, http.MethodPut, p, `return("hang")`); answer.Code != http.StatusNoContent {
			t.Fatalf("PUT answers %d %s", answer.Code, answer.Body)
		}
		kinds := make(chan Kind, 1)
		go func() { kinds <- b.Pass(nil, p) }()
		<-time.After(time.Minute)
		if len(kinds) > 0 {
			t.Fatal("a hang thrown over HTTP holds nothing")
		}
		httpRequest(t, http.MethodDelete, p, "")
		began := time.Now()
		if kind := <-kinds; kind != Pass || time.Since(began) > poll {
			t.Errorf("let go to %v after %v, want pass within %v", kind, time.Since(began), poll)
		}

		enabled := enable(t, b, p, `return("drop")`)
		if answer := httpRequest(t, http.MethodGet, p, ""); !strings.Contains(answer.Body.String(), `return("drop")`) {
			t.Errorf("of a switch thrown by the board GET answers %d %s", answer.Code, answer.Body)
		}
		enabled.Heal()
		if answer := httpRequest(t, http.MethodGet, p, ""); answer.Code != http.StatusNotFound {
			t.Errorf("of a healed switch GET answers %d %s", answer.Code, answer.Body)
		}
	})
}

// childPoint is the failpoint that an environment variable enables in the child process, which runs runInChildProcess.
const childPoint = Path("stormwatch/alpha/child/peer-send/m2")

func TestEnvironmentEnablesSwitch(t *testing.T) {
	if os.Getenv("GO_FAILPOINTS") != "" {
		runInChildProcess(t)
		return
	}
	child := exec.CommandContext(t.Context(), os.Args[0], "-test.run=^"+t.Name()+"$", "-test.v")
	child.Env = append(os.Environ(), "GO_FAILPOINTS="+string(childPoint)+`=1*return("drop")->return(250)`)
	out, err := child.CombinedOutput()
	if err != nil || !strings.Contains(string(out), "--- PASS: "+t.Name()) {
		t.Fatalf("the child says %v:\n%s", err, out)
	}
}

// runInChildProcess checks that a Board applies childPoint, which the environment has enabled. It must not disable that failpoint, because
// package failpoint created the failpoint's channel outside the synctest bubble.
func runInChildProcess(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := NewBoard(poll, func(p Path, err error) { t.Error(err) })
		defer b.Close()
		if got := b.Path("alpha", "child", PeerSend("m2")); got != childPoint {
			t.Fatalf("the point's path is %s, want %s", got, childPoint)
		}
		if outside := b.Outside(); len(outside) != 1 || outside[0].Path != childPoint {
			t.Fatalf("enabled externally: %v, want %s", outside, childPoint)
		}
		expectDecision(t, b, childPoint, Drop)
		began := time.Now()
		if kind := b.Pass(nil, childPoint); kind != Pass || time.Since(began) != 250*time.Millisecond {
			t.Errorf("%v after %v, want pass after 250ms", kind, time.Since(began))
		}
	})
}

// enableExternally enables a failpoint for the rest of the test, directly through package failpoint and not through a Board.
func enableExternally(t *testing.T, p Path, terms string) {
	t.Helper()
	if err := failpoint.Enable(string(p), terms); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = failpoint.Disable(string(p)) })
}

func TestOutsideListsExternalSwitches(t *testing.T) {
	b := NewBoard(poll, nil)
	defer b.Close()
	other := NewBoard(poll, nil)
	defer other.Close()
	off := b.Path("alpha", "m2", Apply)
	enableExternally(t, off, `return("hang")`)
	if err := failpoint.Disable(string(off)); err != nil {
		t.Fatal(err)
	}
	enable(t, b, b.Path("alpha", "m2", WALSave), `return("hang")`)
	covered := b.Path("alpha", "m1", PeerSend("m2"))
	enableExternally(t, covered, `30%return("drop")`)
	enable(t, b, covered, `return("hang")`)
	enableExternally(t, other.Path("alpha", "m1", Apply), `return(5)`)
	enableExternally(t, "somebody/else", `return(5)`)
	want := Switch{Path: covered, Cluster: "alpha", Member: "m1", Name: PeerSend("m2"), Terms: `30%return("drop")`}
	if got := b.Outside(); len(got) != 1 || got[0] != want {
		t.Errorf("from outside: %v, want %v", got, want)
	}
	if got := other.Outside(); len(got) != 1 || got[0].Cluster != "alpha" || got[0].Name != Apply {
		t.Errorf("from outside of the second board: %v", got)
	}
}

func TestCheckOutsideRejectsInvalidSwitches(t *testing.T) {
	clusters := map[string][]string{"alpha": {"m1", "m2", "m3"}, "beta": {"m1"}}
	for text, want := range map[string]string{
		`stormwatch/alhpa/m1/wal-save=return("hang")`:         `no cluster is called "alhpa"; the nearest: alpha, beta`,
		`stormwatch/alpha/m4/wal-save=return("hang")`:         `cluster alpha has no member "m4"; the nearest: m1, m2, m3`,
		`stormwatch/alpha/m1/walsave=return("hang")`:          `member alpha/m1 has no point "walsave"; the nearest: wal-save`,
		`stormwatch/alpha/m1/peer-send/m1=return("drop")`:     `has no point "peer-send/m1"; the nearest: peer-send/m2, peer-send/m3`,
		`stormwatch/alpha/m1=return("hang")`:                  `has no point ""`,
		`stormwatch/alpha/m1/watch-event//key=return("fail")`: `fail means nothing at watch-event//key`,
		`stormwatch/alpha=return("hang")`:                     `has no member ""`,
		`stormwatch/alpha/m1/wal-save=return("hagn")`: `cannot read "hagn": want true, drop, hang, refuse, reset, fail, or a ` +
			`delay (milliseconds or "250ms"); the nearest: hang`,
		`stormwatch/alpha/m1/wal-save=return`:                 "want return(...) or off",
		`stormwatch/alpha/m1/wal-save=return()`:               "cannot read",
		`stormwatch/alpha/m1/wal-save=sleep(5)`:               "the harness does the waiting",
		`stormwatch/alpha/m1/wal-save=return(-5)`:             `cannot read "-5"`,
		`stormwatch/alpha/m1/wal-save=return("drop")`:         "drop means nothing at wal-save, which understands [delay hang fail]",
		`stormwatch/alpha/m1/apply=2*return(5)->return(true)`: "drop means nothing at apply",
		// CheckOutside must accept the following settings, so they have no error text.
		`stormwatch/alpha/m1/wal-save=30%return("hang")`:                  "",
		`stormwatch/alpha/m1/peer-recv/m3=2*return(true)->return("50ms")`: "",
		`stormwatch/beta/m1/client-accept=return("refuse")`:               "",
		`stormwatch/beta/m1/apply=off`:                                    "",
	} {
		t.Run(text, func(t *testing.T) {
			b := NewBoard(poll, nil)
			defer b.Close()
			path, terms, _ := strings.Cut(text, "=")
			enableExternally(t, Path(path), terms)
			err := b.CheckOutside(clusters)
			if want == "" && err != nil || want != "" &&
				(err == nil || !strings.Contains(err.Error(), want) || !strings.Contains(err.Error(), text)) {
				t.Errorf("says %v, want %q", err, want)
			}
		})
	}
}

func TestOpenBoardsShareNoSwitch(t *testing.T) {
	first, second := NewBoard(poll, nil), NewBoard(poll, nil)
	defer second.Close()
	paths := func(b *Board) Path { return b.Path("alpha", "m1", WALSave) }
	if paths(first) != "stormwatch/alpha/m1/wal-save" || paths(second) != "stormwatch/2/alpha/m1/wal-save" {
		t.Errorf("paths are %s and %s", paths(first), paths(second))
	}
	enable(t, first, paths(first), `return("drop")`)
	expectDecision(t, second, paths(second), Pass)
	first.Close()
	first.Close() // a second Close does nothing
	third := NewBoard(poll, nil)
	defer third.Close()
	if paths(third) != "stormwatch/alpha/m1/wal-save" {
		t.Errorf("the plain path was not given back: %s", paths(third))
	}
}

func TestMisspeltFirstPartIsCorrected(t *testing.T) {
	const meant = "stormwatch/alpha/m1/wal-save"
	for path, want := range map[string]string{
		"stormwach/alpha/m1/wal-save": meant,
		"alpha/m1/wal-save":           meant,
		"/" + meant:                   meant,
		meant:                         "",
		"example.com/shop/wal-save":   "",
	} {
		if got := intendedPath(path, map[string][]string{"alpha": {"m1"}}); got != want {
			t.Errorf("%s: got %q, want %q", path, got, want)
		}
	}
}
