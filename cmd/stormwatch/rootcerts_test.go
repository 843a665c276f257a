package main

import (
	"crypto/x509"
	"encoding/pem"
	"os"
	"os/exec"
	"testing"

	"github.com/stretchr/testify/require"
)

// A release image contains only the binary. The test uses Let's Encrypt's CA certificate.
func TestPublicCAsTrustedWithoutSystemRoots(t *testing.T) {
	const bare = "STORMWATCH_TEST_WITHOUT_CERTIFICATES"
	if os.Getenv(bare) == "" { // the certificates of the system are read once in a process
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
