package main

import (
	"crypto/x509"
	"encoding/pem"
	"os"
	"os/exec"
	"testing"

	"github.com/stretchr/testify/require"
)

// A release image contains only the binary and no system certificates, so the binary must bring its own root certificates. The test checks
// that the root certificate of Let's Encrypt is trusted.
func TestPublicCAsTrustedWithoutSystemRoots(t *testing.T) {
	const bare = "STORMWATCH_TEST_WITHOUT_CERTIFICATES"
	// Go reads the system's certificates only once per process, so the test runs itself in a child process that finds none.
	if os.Getenv(bare) == "" {
		self, err := os.Executable()
		require.NoError(t, err)
		nothing := t.TempDir()
		test := exec.CommandContext(t.Context(), self, "-test.run", "^"+t.Name()+"$", "-test.v")
		test.Env = append(os.Environ(), bare+"=yes", "SSL_CERT_FILE="+nothing+"/none", "SSL_CERT_DIR="+nothing)
		output, err := test.CombinedOutput()
		require.NoError(t, err, "%s", output)
		require.Contains(t, string(output), "--- PASS: "+t.Name())
		return
	}
	text, err := os.ReadFile("testdata/isrg-root-x1.pem")
	require.NoError(t, err)
	block, _ := pem.Decode(text)
	authority, err := x509.ParseCertificate(block.Bytes)
	require.NoError(t, err)
	_, err = authority.Verify(x509.VerifyOptions{CurrentTime: authority.NotBefore.AddDate(1, 0, 0)})
	require.NoError(t, err)
}
