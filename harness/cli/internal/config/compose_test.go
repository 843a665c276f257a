package config

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/harness"
)

func TestBackslashContinuesACommand(t *testing.T) {
	for content, want := range map[string]string{
		"exec: app \\\n  -a \\ \n  -b":                 "app  -a  -b",
		"exec:\n  app\\\n  -a":                         "app -a",
		"exec: 'app ''é'' \\\n  -a'":                   "app 'é'  -a",
		"exec: > # a\\b\n  app \\\n  -a\n":             "app  -a",
		"exec: >\n  app \\\n    -a\n":                  "app \\\n  -a",
		"exec: |\n  app \\\n  -a \\\n":                 "app \\\n-a ",
		"exec: \"app \\\n  -a\"":                       "app -a",
		"exec: my\\ app \\\n  a\\ b \\;\nname: \\\n":   `my\ app  a\ b \;`,
		"exec: app a\\\\\n  b\\\\\\\n  c":              `app a\\ b\\ c`,
		"{name: 'a\\', exec: my\\ app \\\n  -a}":       `my\ app  -a`,
		"x-a: &a app \\\n  -a\nname: a\\ b\nexec: *a":  "app  -a",
		"exec:\n- CMD-SHELL\n- app \\\n  -a | tee log": "app  -a | tee log",
	} {
		for _, key := range commandKeys {
			f, err := read(t, strings.Replace(content, "exec:", key+":", 1))
			require.NoError(t, err, content)
			require.Equal(t, want, f.Program.Command+f.Program.Ask+f.Program.Probe+f.Program.Leads+f.Program.Check+f.Program.Setup, content)
		}
	}
}

func TestFormsOfComposeAreRead(t *testing.T) {
	for content, want := range map[string]harness.Exec{
		`exec: [./app, "a b", "it's", "", 010, "--etcd={alpha}", ";"]`: {Command: `./app 'a b' 'it'\''s' '' 010 '--etcd={alpha}' ';'`},

		"probe: [CMD, curl, -f]":                        {Probe: "curl -f"},
		"env:\n- A=b=c\n- B=\n- PATH":                   {Env: map[string]string{"A": "b=c", "B": ""}},
		"restart: unless-stopped\nkubernetes: 'true'":   {Restart: true, Kubernetes: true},
		"restart: \"no\"":                               {},
		"# shop\n%YAML 1.2\n---\nname: no\n...\n":       {Name: "no"},
		"x-a: &a {name: a, exec: a}\n<<: *a\nexec: b":   {Name: "a", Command: "b"},
		"x-a: &a {name: a}\nname:\n<<: *a":              {},
		"x-a: &a {a: x}\nfiles:\n  <<: *a\n  '<<': 'y'": {Files: map[string]string{"a": "x", "<<": "y"}},
		"x-a: &a {A: 1, B: 1}\nx-b: &b {<<: {D: 4}, B: 2, C: 2}\nenv:\n  A: 3\n  <<: [*a, *b]": {
			Env: map[string]string{"A": "3", "B": "1", "C": "2", "D": "4"},
		},
	} {
		f, err := read(t, content)
		require.NoError(t, err, content)
		require.Equal(t, Program{Exec: want, File: "s.yaml"}, f.Program, content)
		require.Empty(t, f.Warnings, content)
	}
}

func TestWindows1252IsReadWithAWarning(t *testing.T) {
	f, err := read(t, "exec: né \ufffd\nname: caf\xe9 \x80")
	require.NoError(t, err)
	require.Equal(t, Program{Exec: harness.Exec{Command: "né \ufffd", Name: "café €"}, File: "s.yaml"}, f.Program)
	require.Equal(t, []string{"s.yaml:2: the line is not UTF-8, so it is read as Windows-1252; save the file as UTF-8"}, f.Warnings)
}

func TestUnexpandedTextGetsAWarning(t *testing.T) {
	t.Setenv("lower", "x")
	for content, want := range map[string]string{
		"env:\n  A: $HUNTER2/bin":         ":2: env: A: $ is not expanded here; to expand it, set the variable in exec",
		"env:\n  A: ${hunter2:-x}":        ":2: env: A: $ is not",
		"env:\n- A=hunter2:$lower":        ":2: env: A: $ is not",
		"env:\n  A: /hunter2:~/bin":       ":2: env: A: ~ is not",
		"env:\n  lower:":                  ":2: env: lower has no value, so it becomes empty",
		"env: [A=a,hunter2]":              ":1: env: an item has no value",
		"keys: ~/hunter2":                 ":1: keys: ~ is not expanded here; write a path that starts from this file's folder",
		"name: a\nknown: $HOME/hunter2":   ":2: known: $ is not",
		"exec:\n- app\n- --dir=~/hunter2": ":3: exec: ~ is not expanded in a list",

		"env: {A: $2a$10$N9qo, B: a~b, C: 5$, D: ''}\nkeys: a~/k\nworks: ^a$": "",
		"exec: ~/app $HOME\nprobe: [sh, -ec, echo $HOME]\nfiles: {a: $HOME}":  "",
	} {
		f, err := read(t, content)
		require.NoError(t, err, content)
		if want == "" {
			require.Empty(t, f.Warnings, content)
			continue
		}
		require.Len(t, f.Warnings, 1, content)
		require.Contains(t, f.Warnings[0], "s.yaml"+want)
		require.NotContains(t, strings.ToLower(f.Warnings[0]), "hunter2")
	}
	f, err := read(t, "env: {A: $HOME}\nkeys: ~/k")
	require.NoError(t, err)
	require.Equal(t, Program{Exec: harness.Exec{Env: map[string]string{"A": "$HOME"}}, Keys: "~/k", File: "s.yaml"}, f.Program)
}
