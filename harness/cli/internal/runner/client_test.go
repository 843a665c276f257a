package runner

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/cli/internal/config"
)

func TestClientTextParsesBack(t *testing.T) {
	for text, want := range map[string]Client{
		"naive": {Name: "naive"},
		`--exec 'app {alpha}' --owns 'leader=/it'\''s/' --poll 1s --restart`: {
			Program: &config.Program{
				Exec: harness.Exec{Command: "app {alpha}", Poll: time.Second, Restart: true}, Owns: []string{"leader=/it's/"},
			},
		},
	} {
		got, err := ParseClient(text)
		require.NoError(t, err)
		require.Equal(t, want, got)
		require.Equal(t, text, want.String())
	}
}

func TestClientArgsOmitSecretsAndDescriptors(t *testing.T) {
	c := Client{Program: &config.Program{Exec: harness.Exec{Command: "app --password hunter2"}, Keys: "/dev/fd/63"}}
	require.Equal(t, []string{"--exec", "app --password ***", "--keys", "-"}, c.Args())
}
