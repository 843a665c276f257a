package cli

import (
	"os"
	"testing"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"
)

func TestHelpWidthFollowsTerminal(t *testing.T) {
	terminal, err := os.OpenFile("/dev/ptmx", os.O_RDWR|unix.O_NOCTTY, 0)
	if err != nil {
		t.Skipf("this system has no pseudo-terminals: %v", err)
	}
	defer terminal.Close()
	require.NoError(t, unix.IoctlSetWinsize(int(terminal.Fd()), unix.TIOCSWINSZ, &unix.Winsize{Row: 24, Col: 93}))
	out := textWriter{&stickyWriter{to: terminal}}
	t.Setenv("COLUMNS", "")
	require.Equal(t, 93, helpWidth(out))
	t.Setenv("COLUMNS", "70")
	require.Equal(t, 70, helpWidth(out))
}
