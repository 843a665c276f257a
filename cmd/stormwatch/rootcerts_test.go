package main

import (
	"crypto/x509"
	"encoding/pem"
	"os"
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
		output, code := execute(t, "", []string{bare + "=yes", "SSL_CERT_FILE=" + nothing + "/none", "SSL_CERT_DIR=" + nothing},
			self, "-test.run", "^"+t.Name()+"$", "-test.v")
		require.Zero(t, code, output)
		require.Contains(t, output, "--- PASS: "+t.Name())
		return
	}
	block, _ := pem.Decode([]byte(readRepoFile(t, "cmd/stormwatch/testdata/isrg-root-x1.pem")))
	authority, err := x509.ParseCertificate(block.Bytes)
	require.NoError(t, err)
	_, err = authority.Verify(x509.VerifyOptions{CurrentTime: authority.NotBefore.AddDate(1, 0, 0)})
	require.NoError(t, err)
}
