package format

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestValueFitsOneShortLine(t *testing.T) {
	for value, want := range map[string]string{
		"":                                       "",
		`{"ip": "10.0.0.1", "é"} \`:              `{"ip": "10.0.0.1", "é"} \`,
		"a\nb":                                   `"a\nb"`,
		"\x1b[31mred":                            `"\x1b[31mred"`,
		"nul\x00\xff":                            `"nul\x00\xff"`,
		"left\u202eright":                        `"left\u202eright"`,
		strings.Repeat("x", 140):                 strings.Repeat("x", 140),
		strings.Repeat("x", 400e3):               strings.Repeat("x", 100) + " … " + strings.Repeat("x", 40) + " (400000 bytes)",
		strings.Repeat("€", 200):                 strings.Repeat("€", 33) + " … " + strings.Repeat("€", 13) + " (600 bytes)",
		strings.Repeat("x", 140) + "\nand so on": strings.Repeat("x", 100) + ` … "` + strings.Repeat("x", 30) + `\nand so on" (150 bytes)`,
	} {
		require.Equal(t, want, Value(value))
	}
	require.Equal(t, strings.Repeat("x", 500), Error(strings.Repeat("x", 500)))
}

func TestBoundNameSpellsOutT(t *testing.T) {
	require.Equal(t, "failover bound", BoundName("T"))
	require.Equal(t, "recovery, failover bound", BoundName("recovery, T"))
	require.Equal(t, "silent cluster", BoundName("silent cluster"))
}
