//go:build unix

package cli

import (
	"context"
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// announcement returns what a command prints before its first run. The context is already cancelled, so no run starts.
func announcement(t *testing.T, args ...string) string {
	t.Helper()
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	return call(ctx, args...).stderr
}

func TestGoManagerIsAnnouncedFirst(t *testing.T) {
	chdirWithFiles(t, nil)
	for _, args := range [][]string{
		{"run"}, {"try", "until 1s"}, {"shrink", "until 1s"}, {"replay", "until 1s"}, {"soak", "--for", "1s"}, {"bench"},
	} {
		require.Regexp(t, `^testing the Go manager(s| polling)\n`, announcement(t, args...), args)
	}
	require.Regexp(t, `^testing the Go manager watching, which the schedule names\n`,
		announcement(t, "try", "manager watching; until 1s"))
	require.NotContains(t, announcement(t, "run", "--manager", "polling"), "testing the")
}

func TestAnnouncementSaysWhyNoProgramRuns(t *testing.T) {
	for _, test := range []struct{ file, content, folder, args, want string }{
		{"stormwatch.yaml", "# exec: shop\nwithin: 1s", ".", "run", "(stormwatch.yaml has no key exec)\n"},
		{"stormwatch.yaml", "exec: shop", ".", "run --file=", "(--file is empty)\n"},
		{"stormwatch.yml", "exec: shop", ".", "replay s.txt", "(add --file stormwatch.yml to test your program)\n"},
		{"stormwatch.yaml", "exec: shop", ".", "matrix", "ignoring stormwatch.yaml: matrix tests only the Go managers"},
		{"stormwatch.yaml.txt", "exec: shop", ".", "run", "did you mean --file stormwatch.yaml.txt?)\n"},
		{".Stormwatch.yml", "exec: shop", ".", "run", "did you mean --file .Stormwatch.yml?)\n"},
		{"stormwatch.yaml", "exec: shop", "a/b", "run", "/stormwatch.yaml?)\n"},
	} {
		chdirWithFiles(t, map[string]string{test.file: test.content, "a/b/c": "", "s.txt": "until 1s"})
		t.Chdir(test.folder)
		got := announcement(t, strings.Fields(test.args)...)
		require.Contains(t, strings.ReplaceAll(got, "'", ""), test.want) // the folder's path may need quotes
	}
}

func TestScheduleFileShowsTheFoldersCommands(t *testing.T) {
	chdirWithFiles(t, map[string]string{
		"stormwatch.yaml": "exec: |\n  cd bin\n  shop {alpha} --password " + secret + "\nprobe: ./check\nenv: {B: " + secret + ", A: b}",
		"theirs.txt":      "manager --file stormwatch.yaml\nuntil 1s",
		"other.txt":       "manager watching\nuntil 1s",
	})
	for _, name := range []string{"shrink", "try"} {
		require.Regexp(t, `^using stormwatch.yaml\nstormwatch.yaml will run:\n  exec: cd bin\n    shop {alpha} --password \*\*\*\n`+
			`  probe: ./check\n  with the variables: A, B\n`, announcement(t, name, "theirs.txt"))
	}
	require.Contains(t, announcement(t, "shrink", "other.txt"),
		"the schedule was made with --manager watching, but stormwatch.yaml is tested")
	require.NotContains(t, announcement(t, "shrink", "theirs.txt", "--file", "stormwatch.yaml"), "will run")
}

func TestResumeShowsWhatTheSoakWillRun(t *testing.T) {
	const params = `{"version": 1, "first_seed": 1, "last_seed": 2, "shard": "0/1", `
	chdirWithFiles(t, map[string]string{
		"soak-polling/soak.json": params + `"engine": "process /none/etcd", "manager": "--exec 'shop {alpha}'"}`,
		"built-in/soak.json":     params + `"engine": "virtual", "manager": "watching"}`,
	})
	require.Regexp(t, `^soak.json will run: --exec 'shop {alpha}'\nsoak.json will run as etcd: /none/etcd\n`,
		announcement(t, "soak", "--resume"))
	require.Regexp(t, `^testing the Go manager watching, which soak.json names\n`,
		announcement(t, "soak", "--resume", "--out", "built-in"))
}

// A nightly job always passes --resume so that it can be restarted. --resume must therefore also be able to begin a new soak.
func TestResumeBeginsASoakWithTheFoldersProgram(t *testing.T) {
	chdirWithFiles(t, map[string]string{"stormwatch.yaml": "exec: shop {alpha}"})
	for dir, args := range map[string][]string{"night": {"--out", "night"}, "soak-shop": nil} {
		args = append(args, "soak", "--resume", "--seeds", "1-2")
		require.Regexp(t, `^using stormwatch.yaml\nstormwatch.yaml will run:\n  exec: shop {alpha}\n`, announcement(t, args...))
		params, err := os.ReadFile(dir + "/soak.json")
		require.NoError(t, err)
		require.Contains(t, string(params), "--file stormwatch.yaml")
		require.Contains(t, announcement(t, args...), "runs only if you say so: add --file stormwatch.yaml")
	}
}
