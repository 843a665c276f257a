package cli

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/harness/internal/config"
)

func TestOnDemandProgramIsAdvisedToProbe(t *testing.T) {
	advice := func(p *config.Program) string {
		var out strings.Builder
		printUnchecked(&out, p, nil)
		return out.String()
	}
	require.Contains(t, advice(&config.Program{Ask: "curl"}), "add --probe")
	require.Empty(t, advice(&config.Program{Ask: "curl", Probe: "curl"})+advice(&config.Program{})+advice(nil))
}
