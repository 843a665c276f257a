package format

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestNormalizeIgnoresJSONFormatting(t *testing.T) {
	for _, same := range [][]string{
		{
			`{"limit":5,"to":["a","b"]}`, `{"limit": 5, "to": ["a", "b"]}`, "{\n  \"to\": [\"a\", \"b\"],\n  \"limit\": 5.0\n}\n",
			`{"limit":5e0,"to":["\u0061","b"]}`,
		},
		{`{"url":"a<b"}`, `{"url":"a\u003cb"}`},
		{`[12345678901234567890]`, `[ 12345678901234567890 ]`},
		{`7`, ` 7`},
	} {
		for _, other := range same {
			require.Equal(t, same[0], NormalizeValue(other), other)
		}
	}
	for _, pair := range [][2]string{
		{`{"limit":5}`, `{"limit":"5"}`},
		{`["a","b"]`, `["b","a"]`},
		{`[12345678901234567890]`, `[12345678901234567891]`},
		{`1.10`, `1.1`},
		{`a b`, `a  b`},
		{`{"limit":5} {}`, `{"limit": 5} {}`},
		{`{"limit":5`, `{"limit": 5`},
	} {
		require.NotEqual(t, NormalizeValue(pair[0]), NormalizeValue(pair[1]))
	}
}
