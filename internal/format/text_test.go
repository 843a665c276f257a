package format

import (
	"encoding/json"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestTextEscapesControlsAndCommands(t *testing.T) {
	for text, want := range map[string]string{
		"a\tb\né [::1]:80 std::map # [x]\n::1": "a\tb\né [::1]:80 std::map # [x]\n::1",
		"\x1b[2J\x00\xff\r\u009b\u202e":        `\x1b[2J\x00\xff\r\u009b\u202e`,
		"::error::x\n \u00a0::add-mask::y":     "\\::error::x\n \u00a0\\::add-mask::y",
		"a ###[group]b ##vso[task.complete]":   `a ###\[group]b ##vso\[task.complete]`,
	} {
		require.Equal(t, want, Text(text))
		require.Equal(t, want, Text(want))
	}
}

func TestEscapedJSONKeepsItsValue(t *testing.T) {
	encoded, err := json.Marshal([]string{"##[error]\u009b"})
	require.NoError(t, err)
	require.Equal(t, `["##\u005berror]\u009b"]`, string(JSON(encoded)))
	require.JSONEq(t, string(encoded), string(JSON(encoded)))
}
