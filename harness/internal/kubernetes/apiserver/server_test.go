//go:build unix

package apiserver

import (
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"testing"

	"github.com/stretchr/testify/require"
)

// An API server's token grants full access, so it must not appear on a command line, which every user of the machine can read.
func TestTokensStayInPrivateFiles(t *testing.T) {
	tokens := map[string]bool{}
	for range 2 {
		setup := Setup{Binary: "kube-apiserver", Dir: t.TempDir()}
		s := newServer(setup)
		require.NoError(t, s.writeFiles(setup, "etcd.invalid:2379"))
		text, err := os.ReadFile(filepath.Join(setup.Dir, "tokens"))
		require.NoError(t, err)
		users := regexp.MustCompile(`(?m)^(\w+),(\w+),`).FindAllStringSubmatch(string(text), -1)
		require.Len(t, users, 2)
		require.Equal(t, s.token, users[0][1])
		for _, user := range users {
			require.NotContains(t, s.command, user[1])
			tokens[user[1]] = true
		}
		config, err := os.ReadFile(s.Kubeconfig)
		require.NoError(t, err)
		require.Contains(t, string(config), `{"name":"controller","user":{"token":"`+users[1][1])
		for _, name := range []string{s.Kubeconfig, s.WorkKubeconfig, filepath.Join(setup.Dir, "tokens")} {
			info, err := os.Stat(name)
			require.NoError(t, err)
			require.Equal(t, os.FileMode(0o600), info.Mode())
		}
	}
	require.Len(t, tokens, 4, "each server has its own")
}

func TestServerThatGivesUpIsStartedAgain(t *testing.T) {
	dir := t.TempDir()
	s := fakeServer(t, func(w http.ResponseWriter, _ *http.Request) {
		if _, err := os.Stat(filepath.Join(dir, "second")); err != nil {
			w.WriteHeader(http.StatusInternalServerError)
		}
	})
	s.command = fmt.Sprintf(`cd '%s'; if mkdir first; then echo %s >&2; sleep 20; else mkdir second; sleep 20; fi`, dir, givesUp)
	require.NoError(t, s.run(nil))
	defer s.Kill()
	require.NoError(t, s.await(t.Context()))
}
