package format

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestMarkdownEscapesCells(t *testing.T) {
	one := Table{Head: []string{"SCENARIO", "VERDICT"}, Rows: [][]string{{"a|b", "<b> *x*\n`y`"}, {"calm", "passed"}}}
	var text, markdown strings.Builder
	one.Markdown(&markdown)
	require.Equal(t, "| scenario | verdict |\n| --- | --- |\n| a\\|b | &lt;b&gt; \\*x\\* \\`y\\` |\n| calm | passed |\n", markdown.String())
	one.Rows = one.Rows[1:]
	one.Text(&text, 2)
	require.Equal(t, "SCENARIO  VERDICT\ncalm      passed\n", text.String())
}

func TestInlineTextStaysOnOneLine(t *testing.T) {
	require.Equal(t, `a \\\* \~b\~ \$c\$ # d`, EscapeInline("a \\* ~b~ $c$\r\n# d"))
}
