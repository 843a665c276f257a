// Package settings_test runs the settings that stormwatch explain gives for clientv3, etcdctl, Python, Node and the JSON API against real
// clusters, and checks the effect that the explanations claim. Each library has one file of cases.
package settings_test

import (
	"bufio"
	"context"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/bound"
	"github.com/stormwatch/stormwatch/harness/embedded"
	"github.com/stormwatch/stormwatch/harness/fault"
	"github.com/stormwatch/stormwatch/internal/testutil"
	"github.com/stormwatch/stormwatch/scenarios"
)

var programs = flag.String("programs", "", "the folder that examples/programs/install has filled; without it only clientv3 is run")

const explanations = "../../harness/internal/judge/diagnosis/explain"

var libraries = []struct {
	label       string // a pattern for the library's name in the list of settings in an explanation
	file        string
	interpreter string
}{
	{"clientv3", "clientv3_test.go", ""},
	{"etcdctl", "etcdctl.sh", "bash"},
	{"Python|etcd3gw|JSON API", "python.py", "/usr/bin/python3"}, // Debian installs its Python packages for this interpreter
	{"Node", "node.cjs", "node"},
}

var (
	listItem    = regexp.MustCompile(`(?m)^- ([^:]+):(.*(?:\n  .*)*)`)
	codeSpan    = regexp.MustCompile("`([^`]+)`")
	comment     = regexp.MustCompile(`(?m)(^|\s)(#|//) .*$`)
	placeholder = regexp.MustCompile(`\\\.\\\.\\\.|\bN\b|A,B,C`)
	caseName    = regexp.MustCompile(`(?m)^(?:def |async function )?case_(\w+)\(`)
)

// Each setting that an explanation recommends for a library must occur in that library's test cases. The comparison ignores letter case, so
// that a variable named session matches the type Session.
func TestEverySettingOccursInACase(t *testing.T) {
	files, err := filepath.Glob(explanations + "/*.md")
	require.NoError(t, err)
	oneLine := func(text string) string { return strings.Join(strings.Fields(text), " ") }
	for _, library := range libraries {
		source := read(t, library.file)
		if library.label == "clientv3" {
			source += read(t, "leases_test.go")
		}
		code, label, settings := oneLine(comment.ReplaceAllString(source, "")), regexp.MustCompile(library.label), 0
		for _, file := range files {
			for _, item := range listItem.FindAllStringSubmatch(read(t, file), -1) {
				for _, span := range codeSpan.FindAllStringSubmatch(item[2], -1) {
					setting := oneLine(span[1])
					if !label.MatchString(item[1]) || isReference(setting) {
						continue
					}
					settings++
					if !regexp.MustCompile("(?i)" + placeholder.ReplaceAllString(regexp.QuoteMeta(setting), ".+?")).MatchString(code) {
						t.Errorf("%s gives `%s` for %s: run it in a case of %s", filepath.Base(file), setting, item[1], library.file)
					}
				}
			}
		}
		require.NotZero(t, settings, "no explanation names %s", library.label)
	}
}

// isReference reports whether a code span names another explanation or a file of the repository.
func isReference(span string) bool {
	_, noExplanation := os.Stat(filepath.Join(explanations, span+".md"))
	_, noFile := os.Stat(filepath.Join("../..", span))
	return noExplanation == nil || noFile == nil && strings.Contains(span, "/")
}

func read(t *testing.T, file string) string {
	text, err := os.ReadFile(file)
	require.NoError(t, err)
	return string(text)
}

func TestScripts(t *testing.T) {
	if *programs == "" {
		testutil.Unavailable(t, "it needs -programs, and takes minutes: run make test-settings")
	}
	for _, library := range libraries[1:] {
		for _, name := range caseName.FindAllStringSubmatch(read(t, library.file), -1) {
			t.Run(library.file+"/"+name[1], func(t *testing.T) {
				t.Parallel()
				inCluster(t, embedded.Engine{}, bound.Outside(), name[1], func(f *fixture) {
					f.runScript(library.interpreter, library.file, "case_"+name[1])
				})
			})
		}
	}
}

// runScript runs one case of a script. Each line that the script prints is a fault to inject, or "heal", and gets an empty line in reply.
// In a fault, "first" and "second" are the members behind those endpoints.
func (f *fixture) runScript(command ...string) {
	ctx, cancel := context.WithTimeout(context.Background(), 3*time.Minute)
	defer cancel()
	var stderr strings.Builder
	script := exec.CommandContext(ctx, command[0], command[1:]...)
	script.Stderr, script.WaitDelay = &stderr, time.Second
	script.Env = append(os.Environ(),
		"ENDPOINTS="+strings.Join(f.target.Endpoints, ","), "LOGIN="+f.target.Username, "PASSWORD="+f.target.Password,
		"NODE_PATH="+filepath.Join(*programs, "node_modules"), "PATH="+filepath.Join(*programs, "etcd/bin")+":"+os.Getenv("PATH"))
	replies, err := script.StdinPipe()
	require.NoError(f, err)
	requests, err := script.StdoutPipe()
	require.NoError(f, err)
	require.NoError(f, script.Start())
	for lines := bufio.NewScanner(requests); lines.Scan(); fmt.Fprintln(replies) {
		if lines.Text() == "heal" {
			f.heal()
		} else {
			f.inject(lines.Text())
		}
	}
	err = script.Wait()
	require.NoError(f, err, stderr.String())
}

// fixture is an idle cluster of three members. Its first endpoint belongs to a follower, so a fault there causes no election.
type fixture struct {
	*harness.World
	members  *strings.Replacer
	target   harness.Target
	injected []*harness.Injection
	failure  string
}

// Errorf and FailNow let require end the scenario's body, which does not run in the test's goroutine.
func (f *fixture) Errorf(format string, args ...any) { f.failure += fmt.Sprintf(format, args...) }
func (f *fixture) FailNow()                          { panic("the case has failed") }

func (f *fixture) inject(expression string) {
	parsed, err := fault.Parse(f.members.Replace(expression))
	require.NoError(f, err)
	f.injected = append(f.injected, f.Inject(parsed))
}

func (f *fixture) heal() {
	for _, injected := range f.injected {
		injected.Heal()
	}
}

// targetRecorder passes a manager's target to the fixture.
type targetRecorder struct {
	harness.Manager
	fixture *fixture
}

func (r targetRecorder) Apply(ctx context.Context, targets []harness.Target) error {
	if len(targets) > 0 {
		r.fixture.target = targets[0]
	}
	return r.Manager.Apply(ctx, targets)
}

// inCluster calls run with a new cluster, which has authentication if name contains "token". It briefly starts the reference manager, only
// to obtain the cluster's endpoints and credentials.
func inCluster(t *testing.T, e harness.Engine, timing bound.Timing, name string, run func(*fixture)) {
	f, candidate, completed := &fixture{}, scenarios.Reference(), false
	candidate.New = func(s harness.Setup) (harness.Manager, error) {
		m, err := scenarios.Reference().New(s)
		return targetRecorder{m, f}, err
	}
	body := func(w *harness.World) {
		alpha := w.Cluster("alpha")
		w.StartManager()
		w.Manage()
		defer alpha.PauseLoad()()
		members := append(alpha.Followers(), alpha.Leader())
		f.World, f.target.Endpoints = w, nil
		f.members = strings.NewReplacer("first", members[0].String(), "second", members[1].String())
		for _, m := range members {
			f.target.Endpoints = append(f.target.Endpoints, m.Endpoint())
		}
		run(f)
		completed = true
	}
	clusters := []harness.Spec{{Name: "alpha", Members: 3, Auth: strings.Contains(name, "token")}}
	r := harness.Execute(t.Context(), e, harness.Scenario{Name: "a-setting", Clusters: clusters, Body: body}, candidate,
		harness.Options{Seed: 1, Timing: &timing})
	require.Empty(t, f.failure)
	require.True(t, completed, r)
}
