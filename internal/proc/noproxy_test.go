//go:build unix

package proc

import (
	"io"
	"net/http"
	"net/http/httptest"
	"runtime"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/internal/testutil"
)

// outputWith runs a command with these proxy variables and no others, and returns what it prints.
func outputWith(t *testing.T, variables, command string) string {
	t.Helper()
	for _, name := range []string{"http_proxy", "https_proxy", "all_proxy", "grpc_proxy", "no_proxy", "no_grpc_proxy"} {
		t.Setenv(name, "")
		t.Setenv(strings.ToUpper(name), "")
	}

	runner, err := NewRunner(command, t.TempDir(), strings.Fields(variables))
	require.NoError(t, err)
	defer runner.Close()

	result, err := runner.Run(t.Context(), testutil.Timeout)
	require.NoError(t, err)
	require.Zero(t, result.Status, "%s", result.Log)
	return string(result.Output)
}

func TestProxyExceptionsKeepTheUsersEntries(t *testing.T) {
	for variables, want := range map[string]string{
		"http_proxy=p":                        "OURS|OURS|OURS",
		"HTTPS_PROXY=p no_proxy=a,.b":         "a,.b,OURS|a,.b,OURS|a,.b,OURS",
		"all_proxy=p NO_PROXY=a":              "a,OURS|a,OURS|a,OURS",
		"https_proxy=p no_proxy=a NO_PROXY=b": "a,OURS|b,OURS|a,OURS",
		"grpc_proxy=p no_grpc_proxy=a":        "OURS|OURS|a,OURS",
		"http_proxy=p NO_PROXY=*":             "*|*|*,OURS",
		"http_proxy=p no_proxy=a no_proxy=b":  "b,OURS|b,OURS|b,OURS",
	} {
		got := outputWith(t, variables, `printf %s "$no_proxy|$NO_PROXY|$no_grpc_proxy"`)
		require.Equal(t, strings.ReplaceAll(want, "OURS", loopback), got, variables)
	}
}

func TestWildcardTurnsTheProxyOff(t *testing.T) {
	require.Empty(t, outputWith(t, "http_proxy=p HTTPS_PROXY=p no_proxy=*", `printf %s "$http_proxy$HTTPS_PROXY"`))
	require.Equal(t, "q", outputWith(t, "http_proxy=p HTTPS_PROXY=q no_proxy=* NO_PROXY=a", `printf %s "$http_proxy$HTTPS_PROXY"`))
}

func TestCommandMaySetItsOwnProxy(t *testing.T) {
	if runtime.GOOS == "darwin" {
		t.Skip("no_proxy is set there only beside a proxy variable")
	}
	require.Equal(t, loopback, outputWith(t, "", `printf %s "$no_proxy"`))
}

func TestOnlyOtherTrafficUsesTheProxy(t *testing.T) {
	testutil.NeedTool(t, "curl")
	serve := func(text string) string {
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(w, text) }))
		t.Cleanup(server.Close)
		return server.URL
	}
	proxy := serve("proxied")
	local := serve("direct ")

	for _, name := range []string{"http_proxy", "ALL_PROXY"} {
		got := outputWith(t, name+"="+proxy, "curl -qsSf "+local+" http://other.invalid")
		require.Equal(t, "direct proxied", got, name)
	}
}
