package config

import (
	"encoding/json"
	"reflect"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
)

var everyFlag = []string{
	"--exec", "app {alpha}", "--keys", "keys.json", "--view", "http://127.0.0.1:{port}", "--ask", "curl x",
	"--owns", "a=/a", "--owns", "b=/b",
	"--write", "/k={n},1", "--kinds", "a,b", "--poll", "1s", "--one-endpoint", "--ready-within", "1m0s", "--stop-within", "3s", "--restart",
	"--kubernetes", "--kube-apiserver", "bin/api", "--crds", "crds", "--any-replica", "Pod a/*", "--name", "app",
	"--env", "A=1,2=3", "--env", "B=", "--probe", "curl p", "--leads", "curl l", "--works", "^w", "--haproxy",
	"--check", "curl c", "--setup", "app init", "--job",
}

func TestArgsSurviveParsingAndJSON(t *testing.T) {
	for _, args := range [][]string{everyFlag, {"--exec", "app"}, {"--exec", "", "--restart"}} {
		p, err := ParseArgs(args)
		if err != nil {
			t.Fatal(err)
		}
		if got := p.Args(); !slices.Equal(got, args) {
			t.Errorf("got %q, want %q", got, args)
		}
		var decoded Program
		saved, _ := json.Marshal(p)
		if err := json.Unmarshal(saved, &decoded); err != nil || !reflect.DeepEqual(decoded, p) {
			t.Errorf("%s decodes as %+v, %v", saved, decoded, err)
		}
	}
}

func TestEveryFieldHasAKeyAndReachesTheProgram(t *testing.T) {
	p, err := ParseArgs(everyFlag)
	require.NoError(t, err)
	p.Dir, p.Files = "app", map[string]string{"a": "b"} // no flag sets these two fields
	typed := reflect.ValueOf(p.Exec)
	for field, value := range typed.Fields() {
		if field.Name != "Workloads" && field.Name != "Within" {
			require.False(t, value.IsZero(), "harness.Exec.%s needs a row in the options, and its flag in everyFlag", field.Name)
		}
	}
	for field, value := range reflect.ValueOf(p.Subprocess()).Fields() {
		if field.IsExported() {
			require.Equal(t, typed.FieldByName(field.Name).Interface(), value.Interface(), field.Name)
		}
	}
}
