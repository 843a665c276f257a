package terminal

import (
	"os"
	"testing"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"
)

func TestHelpWidthFollowsTerminal(t *testing.T) {
	pty, err := os.OpenFile("/dev/ptmx", os.O_RDWR|unix.O_NOCTTY, 0)
	if err != nil {
		t.Skipf("this system has no pseudo-terminals: %v", err)
	}
	defer pty.Close()
	require.NoError(t, unix.IoctlSetWinsize(int(pty.Fd()), unix.TIOCSWINSZ, &unix.Winsize{Row: 24, Col: 93}))
	out := TextWriter{To: &StickyWriter{To: pty}}
	t.Setenv("COLUMNS", "")
	require.Equal(t, 93, helpWidth(out))
	t.Setenv("COLUMNS", "70")
	require.Equal(t, 70, helpWidth(out))
}
