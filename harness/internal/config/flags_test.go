package config

import (
	"encoding/json"
	"reflect"
	"slices"
	"testing"
)

var everyFlag = []string{
	"--exec", "app {alpha}", "--keys", "keys.json", "--view", "http://127.0.0.1:{port}", "--ask", "curl x",
	"--owns", "a=/a", "--owns", "b=/b",
	"--write", "/k={n},1", "--kinds", "a,b", "--poll", "1s", "--one-endpoint", "--ready-within", "1m0s", "--stop-within", "3s", "--restart",
	"--kubernetes", "--kube-apiserver", "bin/api", "--crds", "crds", "--any-replica", "Pod a/*", "--name", "app",
	"--env", "A=1,2=3", "--env", "B=", "--haproxy",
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
