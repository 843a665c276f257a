package terminal

import (
	"os"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/harness/record"
)

func TestOnlyTerminalsAreColoured(t *testing.T) {
	read, write, err := os.Pipe()
	require.NoError(t, err)
	defer read.Close()
	defer write.Close()
	require.False(t, UseColour(write))
	require.Equal(t, "\x1b[31mFAILED\x1b[0m", Coloured(record.Failed, "FAILED"))
	require.Equal(t, "skipped", Coloured(record.Skipped, "skipped"))
}
