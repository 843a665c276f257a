package redact

import (
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/internal/shell"
)

// FuzzMasking checks two properties for any text. As a password, the text is hidden. As the value of a harmless flag, the text is printed
// so that a shell reads the same value back.
func FuzzMasking(f *testing.F) {
	for _, seed := range []string{
		"", "hunter2", "it's a \"b\"", "-- leader --", "--a;b", "a\\\nb", "$x@y/z", "ключ\xff", "a bypass", "{port}",
	} {
		f.Add(seed)
	}
	harmless := regexp.MustCompile(`^[\w ./,-]*$`)
	suspect := regexp.MustCompile(`(?i)(^| )-|login|unseal`)

	f.Fuzz(func(t *testing.T, text string) {
		args := []string{"--works", text, "--restart"}
		line := HideArgs(args)
		require.Len(t, shell.Split(line), len(args), line)
		if !strings.Contains(line, Hidden) {
			require.Equal(t, args, shell.Split(line))
		}

		if harmless.MatchString(text) && !suspect.MatchString(text) {
			require.Equal(t, "app --bypass "+text, Hide("app --bypass "+text))
		}

		const marker = "Zq7Zq7"
		password := marker + text + marker
		for _, prefix := range []string{"app --password ", "app --dbpass=", "API_TOKEN="} {
			typed := prefix + shell.Quote(password) + " serve"
			require.NotContains(t, HideArgs([]string{"--exec", typed}), marker)
			require.NotContains(t, SecretsOf(typed).Hide("got "+password), marker, typed)
		}
		require.NotContains(t, HideArgs([]string{"--env", "PASSWORD=" + password}), marker)
	})
}
