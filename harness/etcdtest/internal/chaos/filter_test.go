package chaos

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestLateLoginIsSuggestedOnlyWithAuth(t *testing.T) {
	require.Contains(t, Filter{}.Unasked(true), "late-login")
	require.NotContains(t, Filter{}.Unasked(false), "late-login")
}
