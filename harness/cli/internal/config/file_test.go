package config

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/spf13/pflag"
	"github.com/stretchr/testify/require"
	"golang.org/x/text/encoding/unicode"

	"github.com/stormwatch/stormwatch/harness"
)

// read reads content as a file called s.yaml in the current folder.
func read(t *testing.T, content string) (*File, error) {
	t.Helper()
	t.Chdir(t.TempDir())
	require.NoError(t, os.WriteFile("s.yaml", []byte(content), 0o600))
	return Read("s.yaml")
}

func TestReadKeepsTextInEveryEncoding(t *testing.T) {
	const content = "---\nname: café\nexec: >\n  app\n  {alpha}\nenv: {PORT: 8080, DEBUG: yes, ID: 0123, V: 1.10, N: null}\n" +
		"files:\n  ./conf/Makefile: |\n    all:\n    \techo {dir}\n  empty:\nowns: leader=/l/\nwrite: [/a=1, /b=2]\nkinds: a, b\n" +
		"poll: 2s\nrestart: yes\nkeys:\n---\n"
	want := Program{
		Exec: harness.Exec{
			Name: "café", Command: "app {alpha}", Kinds: []string{"a", "b"}, Poll: 2 * time.Second, Restart: true,
			Env:   map[string]string{"PORT": "8080", "DEBUG": "yes", "ID": "0123", "V": "1.10", "N": "null"},
			Files: map[string]string{"conf/Makefile": "all:\n\techo {dir}\n", "empty": ""},
		},
		Owns: []string{"leader=/l/"}, Write: []string{"/a=1", "/b=2"}, File: "s.yaml",
	}
	windows := strings.ReplaceAll(content, "\n", "\r\n")
	wide, err := unicode.UTF16(unicode.LittleEndian, unicode.UseBOM).NewEncoder().String(windows)
	require.NoError(t, err)
	for _, saved := range []string{content, "\ufeff" + windows, wide} {
		f, err := read(t, saved)
		require.NoError(t, err)
		require.Equal(t, want, f.Program)
	}
}

func TestReadErrorsNameLineAndKey(t *testing.T) {
	aliases := "name: &a " + strings.Repeat("x", 100_000) + "\nwrite: [" + strings.Repeat("*a, ", 20) + "]"
	merges := "x-all: [&m0 {A: b}"
	for i := range 30 {
		merges += fmt.Sprintf(", &m%d {<<: [*m%d, *m%[2]d]}", i+1, i)
	}
	merges += "]\nenv: *m30"
	for _, test := range [][2]string{
		{"name: a\nexce: hunter2", `:2: no key is called "exce"; the nearest: exec`},
		{"name: a\nready_within: 1s", `:2: no key is called "ready_within"; the nearest: ready-within`},
		{"exec: a\nname: a\nexec: b", ":3: exec: the key is already on line 1"},
		{"env:\n  A: hunter2\n  A: hunter2", ":3: env: A is already on line 2"},
		{"exec: a\n---\nexec: b", ":2: a second document"},
		{"", ":1: the file is empty"},
		{"# nothing\n---\n", ":1: the file is empty"},
		{"exec:hunter2", ":1: want keys and values"},
		{"- exec: a", ":1: want keys and values"},
		{"name: a\nPASSWORD=hunter2: x", ":2: this is not a key"},
		{"name: a\nenv:\n\tA: hunter2\nexec: a", ":3: env: the line is indented with a tab"},
		{"name: a\nenv:\n  A: b\n\n\tB: hunter2", ":5: env: the line is indented with a tab"},
		{"name: a\nfiles:\n  a: |\n\thunter2", ":4: files: the line is indented with a tab"},
		{"name: a\nexec: {alpha}", ":2: exec: want text, but YAML reads braces as a mapping; put the value in single quotes"},
		{"name: a\nkeys: k\nexec: {dir}/app hunter2\npoll: 1s", ":3: exec: did not find expected key; check"},
		{"name: a\nexec: curl -H Token: hunter2\npoll: 1s", ":2: exec: mapping values are not allowed"},
		{"name: a\nexec: 'app hunter2\npoll: 1s", ":2: exec: found unexpected end of stream"},
		{"env:\n  ETCD: {alpha}", ":2: env: ETCD: want text, but YAML reads braces"},
		{"env:\n  A: b\n  PASSWORD: *hunter2", ":3: env: unknown anchor; define"},
		{"env:\n  PASSWORD: !hunter2", ":2: env: PASSWORD: YAML gives a leading"},
		{"env:\n  PASSWORD: &hunter2", ":2: env: PASSWORD: YAML gives a leading"},
		{"env: {PASSWORD: a,hunter2}", ":1: env: an entry has no value"},
		{"env: PASSWORD=hunter2", ":1: env: want names and values"},
		{"env:\n- PASSWORD: hunter2", ":2: env: want - NAME=VALUE"},
		{"env:\n- A=hunter2\n- A=b", ":3: env: A is already on line 2"},
		{"env:\n  PASSWORD=hunter2: x", ":2: env: want a variable's name"},
		{"name: [app, hunter2]", ":1: name: want text, not a list"},
		{"exec: [app hunter2]", ":1: exec: want a list with the program and one item per argument"},
		{"probe: [ -f hunter2 ]", ":1: probe: want a list with the program"},
		{"exec: []", ":1: exec: want a list with the program"},
		{"exec:\n- app\n- {alpha}", ":3: exec: want text, but YAML reads braces"},
		{"exec: app \\\n--password hunter2\nname: a", ":2: exec: YAML does not continue the line above"},
		{"exec: app \\ # why\n  hunter2\nname: a", ":2: exec: YAML does not continue the line above"},
		{`works: "hunter2 \d+"`, ":1: works: in double quotes, YAML gives a backslash a meaning"},
		{"name: a\nexec: app hunter2\x1b", ":2: the line has a control character (U+001B)"},
		{"name: a\n\x1b[36mexec\x1b[0m: hunter2", ":2: the line has a terminal's colour code"},
		{"exec\u00a0: hunter2", ":1: the line has a no-break space"},
		{"exec: 'hunter2'\u00a0\nname: a", ":1: the line has a no-break space"},
		{"# a\u00a0b\nrestart: true\u00a0\npoll: 1s\u00a0", ":2: the line has a no-break space"},
		{"name: a\n\u00a0\nexec: hunter2", ":2: the line has a no-break space"},
		{"\u200bexec: hunter2", ":1: the line has an invisible character (U+200B)"},
		{"poll: 5 # a\u00a0b", ":1: poll: want a duration"},
		{"exec:\u00a0app hunter2", ":1: the line has a no-break space"},
		{"env:\n\u00a0\u00a0A: hunter2", ":2: the line has a no-break space"},
		{"env:\n  A:\u00a0hunter2", ":2: the line has a no-break space"},
		{"```yaml\nexec: a\n```", ":1: the line is a code fence"},
		{"x-a: &a\n  A:\u00a0hunter2\nenv:\n  <<: *a", ":2: the line has a no-break space"},
		{"%YAML 2.0\n---\nexec: a", ":1: want %YAML 1.1 or 1.2"},
		{"%YAML 1.2\nexec: a", ":1: want a line with ---"},
		{"name: a\ncommand: app hunter2", ":2: command is a key of Compose; use exec"},
		{"name: a\n<<: hunter2", ":2: <<: want the alias of a mapping"},
		{"env: &a\n  <<: *a", ":2: <<: the mapping is merged into itself"},
		{merges, ":1: <<: the aliases make the file too large"},
		{"owns:\n  leader: /l/", ":2: owns: want a value as for --owns"},
		{"write:\n- /a={\"token\": hunter2}", `:2: write: want text, but YAML reads ": "`},
		{"restart: hunter2", ":1: restart: want true or false"},
		{"poll: 5", ":1: poll: want a duration"},
		{"files:\n  a/../../x: hunter2", ":2: files: want the name of a file inside {dir}"},
		{"files:\n  /tmp/x: hunter2", ":2: files: want the name of a file inside {dir}"},
		{"files:\n  .: hunter2", ":2: files: want the name of a file inside {dir}"},
		{"files:\n  a: x\n  ./a: x", ":3: files: a is already on line 2"},
		{"write: &a [*a]", ":1: write: want text, not a list"},
		{aliases, ":2: write: the aliases make the file too large"},
		{"#" + strings.Repeat("x", maxSize), ": it is too large: want at most 1 MB"},
	} {
		_, err := read(t, test[0])
		require.ErrorContains(t, err, "s.yaml"+test[1], "%.80q", test[0])
		require.NotContains(t, err.Error(), "hunter2")
	}
}

func TestReadRefusesDevicesAndFolders(t *testing.T) {
	_, err := Read(os.DevNull)
	require.ErrorContains(t, err, "want a regular file")
	_, err = Read(t.TempDir())
	require.ErrorContains(t, err, "it is a folder")
}

func TestFlagsOverrideTheFile(t *testing.T) {
	name := filepath.Join(t.TempDir(), DefaultFile)
	content := "exec: app\nenv: {A: 1, B: 2}\nowns: [a=/a]\nrestart: true\ncrds: crds\nknown: known.txt\nworkload: w\nwithin: 1s"
	require.NoError(t, os.WriteFile(name, []byte(content), 0o600))
	f, err := Read(name)
	require.NoError(t, err)

	var over Program
	flags := pflag.NewFlagSet("", pflag.ContinueOnError)
	over.AddFlags(flags)
	known, workload := flags.String("known", "", ""), flags.String("workload", "", "")
	require.NoError(t, flags.Parse(strings.Fields("--env B=3 --owns b=/b --restart=false --keys k.json --workload mine")))
	require.NoError(t, f.SetFlags(flags))
	require.Equal(t, filepath.Join(filepath.Dir(name), "known.txt"), *known)
	require.Equal(t, "mine", *workload)

	p, err := f.Program.Override(over, flags.Changed)
	require.NoError(t, err)
	keys, err := filepath.Abs("k.json")
	require.NoError(t, err)
	require.Equal(t, Program{
		Exec: harness.Exec{Command: "app", Env: map[string]string{"A": "1", "B": "3"}, CRDs: "crds", Dir: filepath.Dir(name)},
		Owns: []string{"b=/b"}, Keys: keys, File: name,
		Overrides: strings.Fields("--keys k.json --owns b=/b --restart=false --env B=3"),
	}, p)
}

func TestManualListsEveryKey(t *testing.T) {
	page, err := os.ReadFile("../../../../docs/reference/programs.md")
	require.NoError(t, err)
	_, section, _ := strings.Cut(string(page), "# Keys\n")
	section, _, _ = strings.Cut(section, "\n#")
	var listed []string
	for line := range strings.Lines(section) {
		if _, keys, ok := strings.Cut(line, " | `"); ok {
			listed = append(listed, strings.Split(strings.TrimSuffix(keys, "` |\n"), "`, `")...)
		}
	}
	require.Equal(t, slices.Sorted(slices.Values(Keys())), slices.Sorted(slices.Values(listed)))

	_, example, _ := strings.Cut(string(page), "```yaml")
	example, _, _ = strings.Cut(example, "```")
	f, err := read(t, example)
	require.NoError(t, err)
	require.NoError(t, f.Program.Validate())
}

func TestInvisibleCharacterInValueStaysWithWarning(t *testing.T) {
	f, err := read(t, "# a\u00a0b\nkeys: keys.json\u00a0")
	require.NoError(t, err)
	require.Equal(t, "keys.json\u00a0", f.Program.Keys)
	require.Len(t, f.Warnings, 1)
	require.Contains(t, f.Warnings[0], ":2: the line has a no-break space")
}

func TestOverlongValuesAreRejected(t *testing.T) {
	for key, want := range map[string]string{"name": "want at most 1000 bytes", "check": "move it into a script"} {
		f, err := read(t, "exec: ./shop\n"+key+": "+strings.Repeat("x", maxCommand))
		require.NoError(t, err)
		require.ErrorContains(t, f.Program.Validate(), want)
	}
}
