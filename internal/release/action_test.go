package main

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"testing/fstest"
	"time"

	"github.com/stretchr/testify/require"
	"go.yaml.in/yaml/v3"

	"github.com/stormwatch/stormwatch/internal/testutil"
)

// step is a step of action.yml.
type step struct {
	Name, Shell, Run string
	Env              map[string]string
}

// job runs the shell scripts of the steps in action.yml unchanged, as a GitHub Actions runner does.
type job struct {
	steps      []step
	dir        string // for temporary files
	binDir     string // a folder with fake programs
	releaseDir string // a folder with fake GitHub releases
	workspace  string // the repository, in which the steps run
	runner     []string
}

// fakeCurl is a script that replaces curl. It takes the URL from its last argument, reports v1.3.0 as the latest release, and copies
// downloads from the folder $SERVED.
const fakeCurl = `#!/bin/sh
for url; do :; done
while [ "$1" != -o ]; do shift; done
case $url in
  https://github.com/stormwatch/stormwatch/releases/latest) printf %s "${url%latest}tag/v1.3.0" ;;
  *) cp "$SERVED/${url#https://github.com/stormwatch/stormwatch/releases/download/}" "$2" ;;
esac
`

// echoScript returns a script that prints its name and its arguments, one per line.
func echoScript(name string) []byte {
	return []byte("#!/bin/sh\nprintf '%s\\n' " + name + ` "$@"` + "\n")
}

func newJob(t *testing.T) *job {
	for _, tool := range []string{"bash", "tar", "gzip", "grep"} {
		testutil.NeedTool(t, tool)
	}

	text, err := os.ReadFile("../../action.yml")
	require.NoError(t, err)
	var action struct{ Runs struct{ Steps []step } }
	require.NoError(t, yaml.Unmarshal(text, &action))
	j := &job{steps: action.Runs.Steps, dir: t.TempDir(), binDir: t.TempDir(), releaseDir: t.TempDir(), runner: []string{"Linux", "X64"}}
	j.workspace = t.TempDir()
	require.NoError(t, os.WriteFile(filepath.Join(j.workspace, "stormwatch.yaml"), []byte("exec: shop"), 0o600))
	require.NoError(t, os.WriteFile(filepath.Join(j.binDir, "curl"), []byte(fakeCurl), 0o700))
	return j
}

// serve creates a fake release for a platform, and returns the path of its archive. The release's program prints its version and its
// arguments. The file names and the checksums have the format of a real release.
func (j *job) serve(t *testing.T, version, goos, goarch string) (archived string) {
	f := file{
		name:    archiveName(version, goos, goarch),
		content: gzipBytes(tarArchive(time.Time{}, file{"stormwatch", 0o755, echoScript(version + "-" + goos + "-" + goarch)})),
	}
	dir := filepath.Join(j.releaseDir, version)
	require.NoError(t, os.MkdirAll(dir, 0o700))
	require.NoError(t, os.WriteFile(filepath.Join(dir, f.name), f.content, 0o600))
	sums := "0000  another-file\n" + f.checksum()
	require.NoError(t, os.WriteFile(filepath.Join(dir, "SHA256SUMS"), []byte(sums), 0o600))
	return filepath.Join(dir, f.name)
}

// runAction runs the action and returns the output of the last step that ran. The parameter at is the Git ref after the @ in a workflow's
// "uses:" line, and the parameter with holds the inputs of the action.
func (j *job) runAction(t *testing.T, at string, with map[string]string) (output string, err error) {
	path := filepath.Join(j.dir, "path")
	require.NoError(t, os.WriteFile(path, nil, 0o600))
	values := strings.NewReplacer("${{ github.action_ref }}", at, "${{ inputs.version }}", with["version"],
		"${{ inputs.command }}", with["command"], "${{ inputs.args }}", with["args"])
	for _, s := range j.steps {
		if s.Name == "Run" && with["command"]+with["args"] == "" {
			continue
		}
		require.Equal(t, "bash", s.Shell)
		added, err := os.ReadFile(path)
		require.NoError(t, err)
		c := exec.Command("bash", "--noprofile", "--norc", "-eo", "pipefail", "-c", s.Run)
		c.Dir = j.workspace
		c.Env = append(os.Environ(), "PATH="+strings.ReplaceAll(string(added), "\n", ":")+j.binDir+":"+os.Getenv("PATH"),
			"RUNNER_TEMP="+j.dir, "RUNNER_OS="+j.runner[0], "RUNNER_ARCH="+j.runner[1], "GITHUB_PATH="+path,
			"GITHUB_ACTION_PATH="+j.releaseDir,
			"SERVED="+j.releaseDir)
		for name, value := range s.Env {
			value = values.Replace(value)
			require.NotContains(t, value, "${{")
			c.Env = append(c.Env, name+"="+value)
		}
		out, err := c.CombinedOutput()
		if output = string(out); err != nil {
			return output, err
		}
	}
	return output, nil
}

func TestActionRunsRequestedRelease(t *testing.T) {
	testutil.SkipIfShort(t)
	const words = "\nrun\nhung-leader-disk\n--exec\n./view {alpha}\n"
	with := func(version string) map[string]string {
		return map[string]string{"version": version, "command": "run", "args": "hung-leader-disk\n--exec './view {alpha}'\n"}
	}
	j := newJob(t)
	j.serve(t, "v1.2.3", "linux", "amd64")
	j.serve(t, "v1.3.0", "linux", "amd64")
	for _, test := range []struct{ at, version, want string }{
		{"v1.2.3", "", "v1.2.3"},
		{"main", "", "v1.3.0"},
		{"v1", "", "v1.3.0"},
		{"v1.3.0", "v1.2.3", "v1.2.3"},
		{"v1.2.3", "latest", "v1.3.0"},
		{"", "v1.2.3", "v1.2.3"},
	} {
		output, err := j.runAction(t, test.at, with(test.version))
		require.NoError(t, err, output)
		require.Equal(t, test.want+"-linux-amd64"+words, output)
	}
	output, err := j.runAction(t, "v1.2.3", map[string]string{"command": "run hung-leader-disk\n  --exec './view {alpha}'"})
	require.NoError(t, err, output)
	require.Equal(t, "v1.2.3-linux-amd64"+words, output, "the command may have its arguments with it")
	for runner, platform := range map[string][]string{
		"Linux ARM64": {"linux", "arm64"}, "macOS X64": {"darwin", "amd64"}, "macOS ARM64": {"darwin", "arm64"},
	} {
		j.runner = strings.Fields(runner)
		j.serve(t, "v1.2.3", platform[0], platform[1])
		output, err := j.runAction(t, "v1.2.3", with(""))
		require.NoError(t, err, output)
		require.Equal(t, "v1.2.3-"+strings.Join(platform, "-")+words, output)
	}
}

func TestActionArgumentsBehaveAsInAShell(t *testing.T) {
	testutil.SkipIfShort(t)
	j := newJob(t)
	j.serve(t, "v1.2.3", "linux", "amd64")
	for args, want := range map[string]string{
		"calm # it's quick\n# a line\n--exec x":       "calm\n--exec\nx",
		"calm \\\n  --ex\\\nec x \\\n# end \\\n-v\\":  "calm\n--exec\nx\n-v",
		"--exec 'a # b\nc\\' \"d\n# e\" f#g \\# ''#h": "--exec\na # b\nc\\\nd\n# e\nf#g\n#\n#h",
		"\"$(echo 'a # b' # c\n)\" $RUNNER_OS":        "a # b\nLinux",
		"# --exec old\n--exec new":                    "--exec\nnew",
	} {
		output, err := j.runAction(t, "v1.2.3", map[string]string{"command": "run # the command", "args": args})
		require.NoError(t, err, output)
		require.Equal(t, "v1.2.3-linux-amd64\nrun\n"+want+"\n", output)
	}
	for want, with := range map[string]map[string]string{
		"a comment hides --exec":         {"command": "run", "args": "calm # folded by YAML --exec x"},
		"a comment hides --exec, --file": {"command": "run", "args": "calm # folded by YAML --file other.yaml"},
		"is a quote left open":           {"command": "run", "args": "--exec 'x"},
		"args needs a command":           {"args": "run --exec x"},
	} {
		output, err := j.runAction(t, "v1.2.3", with)
		require.EqualError(t, err, "exit status 2")
		require.Contains(t, output, want)
	}
}

func TestActionRefusesUnaskedBuiltInClient(t *testing.T) {
	testutil.SkipIfShort(t)
	j := newJob(t)
	j.steps = j.steps[1:]
	require.NoError(t, os.WriteFile(filepath.Join(j.binDir, "stormwatch"), echoScript("ran"), 0o700))
	for _, test := range []struct {
		command, file, content string
		runs                   bool
	}{
		{"run", "", "", false},
		{"run --file ''", "stormwatch.yaml", "exec: shop", false},
		{"run --file=$UNSET", "stormwatch.yaml", "exec: shop", false},
		{"run", "stormwatch.yaml", "# exec: shop\nwithin: 1s", false},
		{"run --file a.yaml", "a.yaml", "within: 1s", false},
		{"run", "app/stormwatch.yaml", "exec: shop", false},
		{"soak --for 1h --out night --resume", "", "", false},
		{"try s.txt", "s.txt", "until 1s", false},
		{"run", "stormwatch.yml", "# shop\rexec: shop", true},
		{"run", "stormwatch.yaml", "\xff\xfee\x00x\x00e\x00c\x00:\x00", true},
		{"run --file 'a b.yaml'", "a b.yaml", "exec: shop", true},
		{"run --file missing.yaml", "", "", true},
		{"run --manager=reference", "", "", true},
		{"run $(echo --exec shop)", "", "", true},
		{"soak --out night --resume", "night/soak.json", "{}", true},
		{"try s.txt", "s.txt", "manager naive\nuntil 1s", true},
		{"try 'manager naive; until 1s'", "", "", true},
		{"matrix", "", "", true},
	} {
		j.workspace = t.TempDir()
		if name := filepath.Join(j.workspace, test.file); test.file != "" {
			require.NoError(t, os.MkdirAll(filepath.Dir(name), 0o700))
			require.NoError(t, os.WriteFile(name, []byte(test.content), 0o600))
		}
		output, err := j.runAction(t, "v1.2.3", map[string]string{"command": test.command})
		if test.runs {
			require.NoError(t, err, "%+v: %s", test, output)
			require.Regexp(t, "^ran\n", output, test)
		} else {
			require.EqualError(t, err, "exit status 2", test)
			require.Regexp(t, "^::error title=Stormwatch::no program to test.*\n$", output, test)
		}
	}
}

func TestActionRejectsMissingOrCorruptRelease(t *testing.T) {
	testutil.SkipIfShort(t)
	j := newJob(t)
	output, err := j.runAction(t, "v1.2.3", map[string]string{"command": "run"})
	require.Error(t, err)
	require.Contains(t, output, "::error title=Stormwatch::cannot download stormwatch-v1.2.3-linux-amd64.tar.gz of the release v1.2.3")
	name := j.serve(t, "v1.2.3", "linux", "amd64")
	require.NoError(t, os.WriteFile(name, gzipBytes(tarArchive(time.Time{}, file{"stormwatch", 0o755, echoScript("another")})), 0o600))
	output, err = j.runAction(t, "v1.2.3", map[string]string{"command": "run"})
	require.Error(t, err, "its checksum is another one")
	require.Contains(t, output, "FAILED")
	require.NoFileExists(t, filepath.Join(j.dir, "stormwatch", "stormwatch"))
	j.runner = []string{"Windows", "X64"}
	output, err = j.runAction(t, "v1.2.3", nil)
	require.Error(t, err)
	require.Contains(t, output, "::error title=Stormwatch::no release for Windows on X64")
}

// If a workflow refers to the action by a local path ("uses: ./"), the action's folder is a clone of Stormwatch. The action must then build
// Stormwatch from that clone instead of downloading a release.
func TestActionBuildsFromClone(t *testing.T) {
	testutil.SkipIfShort(t)
	j := newJob(t)
	for name, text := range map[string]string{
		"go.mod": "module example.com/clone\n",
		"cmd/stormwatch/main.go": "package main\n\nimport \"os\"\n\nfunc main() {\n\tprintln(\"of the clone\", os.Args[1])\n\t" +
			"os.Exit(len(os.Args))\n}\n",
	} {
		name = filepath.Join(j.releaseDir, name)
		require.NoError(t, os.MkdirAll(filepath.Dir(name), 0o700))
		require.NoError(t, os.WriteFile(name, []byte(text), 0o600))
	}
	output, err := j.runAction(t, "", map[string]string{"command": "run hung-leader-disk"})
	require.EqualError(t, err, "exit status 3", "the command's status")
	require.Equal(t, "of the clone run\n", output)
}

func TestActionBuildsBesideGoWork(t *testing.T) {
	testutil.SkipIfShort(t)
	t.Setenv("GOWORK", "")
	t.Setenv("GOOS", "windows") // a job may set GOOS for its own code, but Stormwatch must be built for the runner
	j := newJob(t)
	j.releaseDir = filepath.Join(j.workspace, "copy")
	require.NoError(t, os.CopyFS(j.workspace, fstest.MapFS{
		"go.work":                     {Data: []byte("go 1.26\nuse ./shop\n")},
		"shop/go.mod":                 {Data: []byte("module shop\n")},
		"copy/go.mod":                 {Data: []byte("module copy\n")},
		"copy/cmd/stormwatch/main.go": {Data: []byte(`package main; func main() { print("built") }`)},
	}))

	output, err := j.runAction(t, "", map[string]string{"command": "version"})
	require.NoError(t, err, output)
	require.Equal(t, "built", output)
}
