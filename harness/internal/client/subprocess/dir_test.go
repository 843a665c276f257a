//go:build unix

package subprocess

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/harness/internal/model/runstate"
)

// programsDir returns a temporary directory whose path needs no quoting in a shell, like the directory that a run gives to its programs.
func programsDir(t *testing.T) string {
	t.Helper()
	dir, err := os.MkdirTemp(DirParent(), "")
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, os.RemoveAll(dir)) })
	return dir
}

func TestCheckRejectsBadFilesAndVariables(t *testing.T) {
	for _, name := range []string{"", ".", "../a", "a/../../b", "/etc/a", "a/"} {
		require.ErrorContains(t, Exec{Files: map[string]string{name: ""}}.Validate(), "inside {dir}", name)
	}
	require.ErrorContains(t, Exec{Files: map[string]string{"a": "", "./a": ""}}.Validate(), "the same file")
	require.ErrorContains(t, Exec{Files: map[string]string{"a": "", "a/b/c": ""}}.Validate(), "needs a folder")
	require.ErrorContains(t, Exec{Env: map[string]string{"A=B": ""}}.Validate(), "the name of a variable")
}

func TestRestartKeepsFolderAndPorts(t *testing.T) {
	files := map[string]string{"conf/port": "{port}", "own": "typed", "start": "#!/bin/sh\napp {alpha}"}
	p := Program{Exec: Exec{Command: "{dir} {port}", Files: files}, Number: 1, Run: &runstate.Run{ProgramsDir: programsDir(t)}}
	first, err := p.prepare(alphaAt("http://a"))
	require.NoError(t, err)
	dir, port, _ := strings.Cut(first.Command, " ")
	require.NoError(t, os.WriteFile(filepath.Join(dir, "own"), []byte("changed"), 0o600))

	second, err := p.prepare(alphaAt("http://b"))
	require.NoError(t, err)
	require.Equal(t, first.Command, second.Command)
	for name, want := range map[string]string{"conf/port": port, "own": "changed", "start": "#!/bin/sh\napp http://b"} {
		got, err := os.ReadFile(filepath.Join(dir, name))
		require.NoError(t, err)
		require.Equal(t, want, string(got))
	}
	for name, want := range map[string]os.FileMode{".": 0o700, "conf": 0o700, "conf/port": 0o600, "start": 0o700} {
		info, err := os.Stat(filepath.Join(dir, name))
		require.NoError(t, err)
		require.Equal(t, want, info.Mode().Perm(), name)
	}
}

func TestFilesFollowNoLinkOutside(t *testing.T) {
	dir, outside := t.TempDir(), t.TempDir()
	require.NoError(t, os.Symlink(outside, filepath.Join(dir, "conf")))
	require.NoError(t, os.Symlink(filepath.Join(outside, "file"), filepath.Join(dir, "file")))
	require.Error(t, writeFile(dir, "conf/a", "text"))
	require.Error(t, writeFile(filepath.Join(dir, "conf"), "a", "text"))
	require.NoError(t, writeFile(dir, "file", "text"))
	entries, err := os.ReadDir(outside)
	require.NoError(t, err)
	require.Empty(t, entries)
}

func TestDirParentIsShortAndPlain(t *testing.T) {
	long := strings.Repeat("/x", 25)
	for tmp, want := range map[string]string{"/var/tmp": "/var/tmp", "/my tmp": "/tmp", "tmp": "/tmp", long: "/tmp"} {
		t.Setenv("TMPDIR", tmp)
		require.Equal(t, want, DirParent())
	}
}

func TestFilePlaceholdersNeedNoQuotes(t *testing.T) {
	links := programsDir(t)
	tmp := filepath.Join(t.TempDir(), `it's "my" $tmp, 100%`)
	require.NoError(t, os.Mkdir(tmp, 0o700))
	t.Setenv("TMPDIR", tmp)
	targets := alphaAt("https://a")
	targets[0].Files[0] = filepath.Join(tmp, "cert.pem")
	require.NoError(t, os.WriteFile(targets[0].Files[0], []byte("x"), 0o600))
	const script = `cat {alpha.cert} '{alpha.cert}' "{alpha.cert}" $CERT "$CERT" && sh -c 'cat {alpha.cert}' # {alpha}`
	p := Program{
		Exec: Exec{Command: script, Probe: script, Leads: script, Ask: script, Env: map[string]string{"CERT": "{alpha.cert}"}},
		Run:  &runstate.Run{ProgramsDir: links},
	}
	require.True(t, p.Exec.NeedsDir())
	// The second iteration prepares the program again, as happens when the program is restarted.
	for range 2 {
		e, err := p.prepare(targets)
		require.NoError(t, err)
		for _, line := range []string{e.Command, e.Probe, e.Leads, e.Ask} {
			cmd := exec.Command("sh", "-c", line)
			cmd.Env = append(os.Environ(), e.variables()...)
			out, err := cmd.CombinedOutput()
			require.NoError(t, err, "%s", out)
			require.Equal(t, "xxxxxx", string(out))
		}
	}
}
