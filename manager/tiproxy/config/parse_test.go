package config_test

import (
	"crypto/tls"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"golang.org/x/text/encoding/unicode"

	"github.com/stormwatch/stormwatch/manager"
	"github.com/stormwatch/stormwatch/manager/tiproxy/config"
)

func TestParseAcceptsTiProxyFormats(t *testing.T) {
	for _, c := range []struct {
		name, text string
		want       []manager.Target
	}{
		{
			"an empty file gives the default cluster on localhost",
			"",
			[]manager.Target{{Cluster: "default", Endpoints: []string{"127.0.0.1:2379"}}},
		},
		{
			"an empty list of backend clusters gives the default cluster on localhost", "[proxy]\nbackend-clusters = []\n",
			[]manager.Target{{Cluster: "default", Endpoints: []string{"127.0.0.1:2379"}}},
		},
		{"an empty pd-addrs gives no cluster", "[proxy]\naddr = \"0.0.0.0:6000\"\npd-addrs = \"\"\n[api]\naddr = \"x\"\n", nil},
		{
			"the older key proxy.pd-addrs gives one cluster named default",
			"[Proxy]\nPD-Addrs = \" a:2379 , http://b:2379,, :2379, https://c:2379/\"\n",
			[]manager.Target{{Cluster: "default", Endpoints: []string{"a:2379", "http://b:2379", ":2379", "https://c:2379/"}}},
		},
		{
			"backend-clusters takes precedence over the older key proxy.pd-addrs", `
[proxy]
pd-addrs = "old:2379"
[[proxy.backend-clusters]]
name = " alpha "
pd-addrs = "a:2379, [::1]:2379"
ns-servers = ["10.0.0.10", "dns.test:5353"]
[[proxy.backend-clusters]]
name = "beta"
pd-addrs = "b:2379"
`,
			[]manager.Target{
				{
					Cluster: "alpha", Endpoints: []string{"a:2379", "[::1]:2379"},
					NameServers: []string{"10.0.0.10", "dns.test:5353"},
				},
				{Cluster: "beta", Endpoints: []string{"b:2379"}},
			},
		},
		{
			"a cluster uses its own TLS table if it has one and otherwise the shared table", `
[proxy]
backend-clusters = [
  { name = "alpha", pd-addrs = "a:1" },
  { name = "beta", pd-addrs = "b:1", cluster-tls = { ca = "beta-ca" } },
  { name = "gamma", pd-addrs = "c:1", cluster-tls = { cert = "cert", key = "key" } },
  { name = "delta", pd-addrs = "d:1", cluster-tls = {} },
]
[security.cluster-tls]
ca = "ca"
cert = "cert"
key = "key"
skip-ca = true
cert-allowed-cn = ["pd"]
`,
			[]manager.Target{
				{
					Cluster: "alpha", Endpoints: []string{"a:1"},
					TLSFiles: manager.TLSFiles{CA: "ca", Cert: "cert", Key: "key", AnyName: true},
				},
				{Cluster: "beta", Endpoints: []string{"b:1"}, TLSFiles: manager.TLSFiles{CA: "beta-ca", AnyName: true}},
				{Cluster: "gamma", Endpoints: []string{"c:1"}, TLSFiles: manager.TLSFiles{Cert: "cert", Key: "key"}},
				{Cluster: "delta", Endpoints: []string{"d:1"}},
			},
		},
		{
			"skip-ca without a CA gives TLS that does not verify the server",
			"security.cluster-tls = { skip-ca = true, min-tls-version = \"TLS1.3\" }",
			[]manager.Target{{
				Cluster: "default", Endpoints: []string{"127.0.0.1:2379"},
				TLS: &tls.Config{InsecureSkipVerify: true, MinVersion: tls.VersionTLS13},
			}},
		},
		{
			"certificates without ca or skip-ca mean plain text", "security.cluster-tls = { cert = \"c\" }",
			[]manager.Target{{Cluster: "default", Endpoints: []string{"127.0.0.1:2379"}}},
		},
		{"unrelated and unknown keys are ignored", unrelatedKeys + "[proxy]\npd-addrs = \"\"\n", nil},
	} {
		t.Run(c.name, func(t *testing.T) {
			got, err := config.Parse("", []byte(c.text))
			require.NoError(t, err)
			require.Equal(t, c.want, got)
		})
	}
}

// unrelatedKeys is TOML that Parse must ignore: TiProxy settings that only resemble those of a cluster, and settings that a later TiProxy
// might add.
const unrelatedKeys = `
workdir = "work"
[api]
addr = "0.0.0.0:3080"
[security.server-tls]
ca = "ca"
skip-ca = true
[security.sql-tls]
cert = "c"
[security.server-http-tls]
cert-allowed-cn = ["pd-addrs = 1"] # pd-addr = 2
[balance.future]
pd-addr = """
[[proxy.backend-cluster]]
name = \"""
"""
[metering]
name = '[[proxy.backend-cluster]]'
[proxy.frontend-keepalive]
addr = [[{ names = { key = 1 } }], []]
`

func TestParseAcceptsCRLFBOMAndUTF16(t *testing.T) {
	const saved = "[[proxy.backend-clusters]]\r\nname = \"Zürich\"\r\npd-addrs = \"a:1\"\r\n"
	utf16, err := unicode.UTF16(unicode.LittleEndian, unicode.UseBOM).NewEncoder().String(saved)
	require.NoError(t, err)
	for _, text := range []string{saved, "\ufeff" + saved, utf16} {
		got, err := config.Parse("", []byte(text))
		require.NoError(t, err)
		require.Equal(t, []manager.Target{{Cluster: "Zürich", Endpoints: []string{"a:1"}}}, got)
	}
}

func TestParseErrorOmitsPassword(t *testing.T) {
	_, err := config.Parse("", []byte(`proxy.pd-addrs = "http://root:secret,secret@a:2379"`))
	require.ErrorContains(t, err, "has a user or a password")
	require.NotContains(t, err.Error(), "secret")
}

func TestParseReusesTLSConfigPointers(t *testing.T) {
	const text = "security.cluster-tls = { skip-ca = true }"
	first, err := config.Parse("", []byte(text))
	require.NoError(t, err)
	second, err := config.Parse("", []byte(text))
	require.NoError(t, err)
	require.Same(t, first[0].TLS, second[0].TLS, "or the manager would start over")
}

func TestParseErrorsGiveLineAndReason(t *testing.T) {
	const good = "[[proxy.backend-clusters]]\nname = \"alpha\"\npd-addrs = \"a:1\"\n"
	for _, c := range []struct{ name, text, want string }{
		{
			"reports the line of a TOML syntax error",
			good + "name = = 1\n", `line 4: proxy.backend-clusters.name: expected value but found '=' instead`,
		},
		{
			"reports a number where pd-addrs needs a string",
			"[proxy]\n\npd-addrs = 7\n", `line 3: proxy.pd-addrs: it is a number, want a quoted string`,
		},
		{
			"reports the line of a wrong type in the first of two clusters",
			strings.ReplaceAll(good, `"a:1"`, `["a:1"]`) + strings.ReplaceAll(good, "alpha", "beta"),
			`line 3: proxy.backend-clusters.pd-addrs: it is a list, want a quoted string`,
		},
		{
			"reports backend-clusters written as a table instead of a list",
			"\n[proxy.backend-clusters]\nname = \"alpha\"\n", `line 2: proxy.backend-clusters: it is a table, want a list`,
		},
		{
			"reports a list of names where backend-clusters needs tables",
			"[proxy]\nbackend-clusters = [\"alpha\"]\n", `line 2: proxy.backend-clusters: it is a quoted string, want a table`,
		},
		{
			"reports a blank cluster name at the line of the name",
			good + "[[proxy.backend-clusters]]\npd-addrs = \"b:1\"\nname = \" \"\n", `line 6: name: the name is empty`,
		},
		{
			"reports a missing cluster name at the line of the table header",
			"\n[[ proxy . 'backend-clusters' ]]\npd-addrs = \"b:1\"\n", `line 2: name: the name is empty`,
		},
		{"reports a repeated cluster name at its second occurrence", good + good, `line 5: cluster "alpha": name: the name occurs twice`},
		{
			"reports the line of a repeated cluster name in an inline list",
			"[proxy]\nbackend-clusters = [\n{ name = \"a\", pd-addrs = \"a:1\" },\n{ pd-addrs = \"a:1\", name = \"a\" },\n]",
			`line 4: cluster "a": name: the name occurs twice`,
		},
		{
			"reports a cluster without pd-addrs at the line of the table header", "[[proxy.backend-clusters]]\nname = \"alpha\"\n",
			`line 1: cluster "alpha": pd-addrs: there is no address, want host:port`,
		},
		{
			"reports an address without a port", "[[proxy.backend-clusters]]\nname = \"alpha\"\n# a remark\npd-addrs = \"a:1,b\"\n",
			`line 4: cluster "alpha": pd-addrs: address "b": it is not host:port`,
		},
		{
			"reports a port above 65535", "[proxy]\npd-addrs = \"a:70000\"",
			`line 2: cluster "default": pd-addrs: address "a:70000": its port is not between 1 and 65535`,
		},
		{
			"reports the scheme ftp in the dotted key proxy.pd-addrs", "proxy.pd-addrs = \"ftp://a:1\"",
			`line 1: cluster "default": pd-addrs: address "ftp://a:1": its scheme is neither http nor https`,
		},
		{
			"reports an address with a scheme in backend-clusters", strings.ReplaceAll(good, "a:1", "http://a:1"),
			`line 3: cluster "alpha": pd-addrs: address "http://a:1": it has a scheme, want host:port`,
		},
		{
			"reports a host name that contains a space", "[proxy]\npd-addrs = \"a b:1\"",
			`line 2: cluster "default": pd-addrs: address "a b:1": its host is not a valid host name`,
		},
		{
			"reports a name server with the port 0", good + "ns-servers = [\"1.1.1.1\", \"1.1.1.1:0\"]\n",
			`line 4: cluster "alpha": ns-servers: "1.1.1.1:0": invalid target: cluster "alpha", name server "1.1.1.1:0": the name ` +
				`server's port is not between 1 and 65535`,
		},
		{
			"reports a certificate without a key in the TLS table of a cluster", good + "cluster-tls = { cert = \"c\" }\n",
			`line 4: cluster "alpha": cluster-tls: invalid target: cluster "alpha": certificate and key file must be set together`,
		},
		{
			"reports a key without a certificate in the shared TLS table", good + "[security.cluster-tls]\nca = \"ca\"\nkey = \"k\"",
			`line 4: cluster "alpha": security.cluster-tls: invalid target: cluster "alpha": certificate and key ` +
				`file must be set together`,
		},
		{
			"suggests ns-servers for the misspelt key ns-server", good + "ns-server = [\"1.1.1.1\"]\n",
			`line 4: proxy.backend-clusters.ns-server: there is no such key; the nearest is proxy.backend-clusters.ns-servers`,
		},
		{
			"suggests backend-clusters for the misspelt table backend-cluster",
			"[proxy]\naddr = \"\"\n[[proxy.backend-cluster]]\nname = \"a\"\npd-addrs = \"a:1\"",
			`line 3: proxy.backend-cluster: there is no such key; the nearest is proxy.backend-clusters`,
		},
		{
			"suggests proxy.backend-clusters for backend-clusters at the top level", "[[backend-clusters]]\nname = \"a\"",
			`line 1: backend-clusters: there is no such key; the nearest is proxy.backend-clusters`,
		},
		{
			"suggests proxy.pd-addrs if both the table and the key are misspelt",
			"[proxi]\npd_addrs = \"a:1\"", `line 2: proxi.pd_addrs: there is no such key; the nearest is proxy.pd-addrs`,
		},
		{
			"suggests backend-clusters for pd-addrs in a table named clusters", "[[proxy.clusters]]\nname = \"a\"\npd-addrs = \"a:1\"",
			`line 3: proxy.clusters.pd-addrs: there is no such key; the nearest is proxy.backend-clusters.pd-addrs`,
		},
		{
			"suggests skip-ca for the misspelt TLS key skipca", "[security.cluster-tls]\nskipca = true",
			`line 2: security.cluster-tls.skipca: there is no such key; the nearest is security.cluster-tls.skip-ca`,
		},
	} {
		t.Run(c.name, func(t *testing.T) {
			_, err := config.Parse("tiproxy.toml", []byte(c.text))
			require.ErrorIs(t, err, config.ErrInvalid)
			require.EqualError(t, err, "invalid configuration: tiproxy.toml: "+c.want)
		})
	}
}

func TestParseReportsAllErrors(t *testing.T) {
	_, err := config.Parse("", []byte("[[proxy.backend-clusters]]\nname = \"\"\npd-addrs = \"a,b\"\n"))
	var joined interface{ Unwrap() []error }
	require.ErrorAs(t, err, &joined)
	for _, part := range []string{"the name is empty", `address "a"`, `address "b"`} {
		require.ErrorContains(t, err, part)
	}
	var target *manager.TargetError
	_, err = config.Parse("", []byte("[[proxy.backend-clusters]]\nname = \"a\"\npd-addrs = \"a:1\"\nns-servers = [\"\"]\n"))
	require.ErrorAs(t, err, &target, "what the manager said must be found in it")
}

func TestLoadErrorNamesMissingFile(t *testing.T) {
	file := filepath.Join(t.TempDir(), "none.toml")
	_, err := config.Load(file)
	require.ErrorIs(t, err, os.ErrNotExist)
	require.ErrorIs(t, err, config.ErrInvalid)
	require.ErrorContains(t, err, file)
}

// FuzzParse checks that no text makes Parse panic, and that a manager accepts the targets that Parse accepts.
func FuzzParse(f *testing.F) {
	f.Add("")
	f.Add("[proxy]\npd-addrs = \"a:1, b:2\"")
	f.Add("[[proxy.backend-clusters]]\nname = \"alpha\"\npd-addrs = \"a:1\"\nns-servers = [\"1.1.1.1\"]\ncluster-tls = { ca = \"x\" }")
	f.Add("proxy.backend-clusters = [{name=\"\\u0000\", pd-addrs=\"[::1%eth0]:1\"}]")
	f.Add("[[proxy.backend-clusters]]\n[[proxy.backend-clusters]]\nnope = 1")
	f.Fuzz(func(t *testing.T, text string) {
		targets, err := config.Parse("fuzz", []byte(text))
		if err != nil {
			var wrong *config.Error
			if !errors.As(err, &wrong) || wrong.Reason == "" || targets != nil {
				t.Fatalf("neither targets nor a reason: %v, %v", targets, err)
			}
			return
		}
		names := make(map[string]bool)
		for _, target := range targets {
			if err := target.Validate(); err != nil {
				t.Fatalf("accepted what a manager refuses: %v", err)
			}
			if names[target.Cluster] {
				t.Fatalf("accepted %q twice", target.Cluster)
			}
			names[target.Cluster] = true
		}
	})
}
