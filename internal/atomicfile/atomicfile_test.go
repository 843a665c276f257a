package atomicfile

import (
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// writeAll writes texts to a file, and returns the errors of the last write and of Close.
func writeAll(t *testing.T, name string, lines bool, texts ...string) (writing, closing error) {
	t.Helper()
	f, err := Open(name)
	require.NoError(t, err)
	f.Lines = lines
	for _, text := range texts {
		_, writing = f.Write([]byte(text))
	}
	return writing, f.Close()
}

func TestCloseReplacesFile(t *testing.T) {
	for name, c := range map[string]struct {
		// create sets up the initial files. It returns the path to open, and the path of the file that must get the text.
		create func(dir string) (name, file string)
		mode   os.FileMode
	}{
		"creates a file that does not exist": {func(dir string) (string, string) { return dir + "/new", dir + "/new" }, 0},
		"replaces an existing file and keeps its mode": {func(dir string) (string, string) {
			must(os.WriteFile(dir+"/old", []byte("a longer text"), 0o640))
			return dir + "/old", dir + "/old"
		}, 0o640},
		"replaces the target of a symbolic link and keeps its mode": {func(dir string) (string, string) {
			must(os.WriteFile(dir+"/old", []byte("a longer text"), 0o604))
			must(os.Symlink("old", dir+"/link"))
			return dir + "/link", dir + "/old"
		}, 0o604},
		"creates the missing target of a symbolic link": {func(dir string) (string, string) {
			must(os.Symlink("new", dir+"/link"))
			return dir + "/link", dir + "/new"
		}, 0},
	} {
		for _, lines := range []bool{false, true} {
			t.Run(name, func(t *testing.T) {
				dir := t.TempDir()
				name, file := c.create(dir)
				before, err := os.ReadDir(dir)
				require.NoError(t, err)
				writing, closing := writeAll(t, name, lines)
				require.NoError(t, writing)
				require.NoError(t, closing)
				after, err := os.ReadDir(dir)
				require.NoError(t, err)
				require.Len(t, after, len(before), "nothing was written")
				writing, closing = writeAll(t, name, lines, "a\n", "b\n")
				require.NoError(t, writing)
				require.NoError(t, closing)
				text, err := os.ReadFile(file)
				require.NoError(t, err)
				require.Equal(t, "a\nb\n", string(text))
				stat, err := os.Lstat(file)
				require.NoError(t, err)
				if c.mode != 0 {
					require.Equal(t, c.mode, stat.Mode())
				}
				hidden, err := filepath.Glob(dir + "/.*")
				require.NoError(t, err)
				require.Empty(t, hidden)
			})
		}
	}
}

func TestFailedWriteKeepsOldFile(t *testing.T) {
	for _, there := range []bool{true, false} {
		name := filepath.Join(t.TempDir(), "page.html")
		if there {
			require.NoError(t, os.WriteFile(name, []byte("precious"), 0o600))
		}
		f, err := Open(name)
		require.NoError(t, err)
		_, err = f.Write([]byte("half"))
		require.NoError(t, err)
		require.NoError(t, f.temp.Close()) // the next write fails, as on a full disk
		_, err = f.Write([]byte(" a page"))
		require.ErrorContains(t, err, "write "+name+": ")
		require.NoError(t, f.Close(), "the write has reported it")
		text, err := os.ReadFile(name)
		require.Equal(t, there, err == nil)
		if there {
			require.Equal(t, "precious", string(text))
		}
		left, err := filepath.Glob(filepath.Dir(name) + "/.*")
		require.NoError(t, err)
		require.Empty(t, left)
	}
}

func must(err error) {
	if err != nil {
		panic(err)
	}
}

func TestLastLineEndHandlesLongLines(t *testing.T) {
	for text, want := range map[string]int64{
		"": 0, "torn": 0, "\n": 1, "a\n": 2, "a\ntorn": 2, "a\n" + strings.Repeat("x", 1<<16): 2, "a\n" + strings.Repeat("x", 1<<17+3): 2,
	} {
		name := filepath.Join(t.TempDir(), "file")
		require.NoError(t, os.WriteFile(name, []byte(text), 0o600))
		f, err := os.Open(name)
		require.NoError(t, err)
		defer f.Close()
		end, err := lastLineEnd(f)
		require.NoError(t, err)
		require.Equal(t, want, end)
	}
}

func TestSecondWriterIsRefused(t *testing.T) {
	if runtime.GOOS == "windows" {
		t.Skip("files are locked only on Unix")
	}
	name := filepath.Join(t.TempDir(), "runs.jsonl")
	first, err := Open(name)
	require.NoError(t, err)
	first.Lines = true
	require.NoError(t, first.Lock())

	for _, line := range []string{"one\n", "two\n"} { // the first line replaces the file
		second, err := Open(name)
		require.NoError(t, err)
		require.ErrorContains(t, second.Lock(), "another command is writing to "+name)
		require.NoError(t, second.Close())
		_, err = first.Write([]byte(line))
		require.NoError(t, err)
	}
	require.NoError(t, first.Close())

	text, err := os.ReadFile(name)
	require.NoError(t, err)
	require.Equal(t, "one\ntwo\n", string(text))
}
