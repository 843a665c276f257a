package harness

import (
	"math"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestNamedCredentialsSecureTheirClusters(t *testing.T) {
	c := Exec{Command: "x {alpha} {alpha.password} {beta} {beta.cert}"}.Candidate()
	plain := []Spec{{Name: "alpha"}, {Name: "beta"}, {Name: "gamma"}}
	secured := c.withSecurity(plain)
	require.Equal(t, []Spec{{Name: "alpha", Auth: true}, {Name: "beta", TLS: true}, {Name: "gamma"}}, secured)
	require.False(t, plain[0].Auth, "scenarios share their specs")
	require.Empty(t, c.unsupportedReason(secured))
	require.Contains(t, c.unsupportedReason([]Spec{{Name: "alpha", TLS: true}, {Name: "beta"}}), "add {alpha.cacert}")
	require.Contains(t, c.unsupportedReason([]Spec{{Name: "alpha"}, {Name: "beta", Auth: true}}), "add {beta.user}")
}

func TestLongestTimeToStartDoesNotOverflow(t *testing.T) {
	const elapsed = 24 * time.Hour
	c := Exec{Command: "x", Ready: math.MaxInt64}.Candidate()
	require.Greater(t, elapsed+c.exec.Ready, elapsed)
}
