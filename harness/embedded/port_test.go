package embedded

import (
	"net"
	"testing"

	"github.com/stretchr/testify/require"
	"go.uber.org/zap"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/internal/inject/point"
	"github.com/stormwatch/stormwatch/harness/internal/model/recorder"
)

// Another process may take a port after the harness has found it free and before etcd listens on it.
func TestMemberRetriesWhenPortIsTaken(t *testing.T) {
	taken, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	defer taken.Close()
	find, looks := freeAddress, 0
	defer func() { freeAddress = find }()
	freeAddress = func() (string, error) {
		if looks++; looks == 1 {
			return taken.Addr().String(), nil
		}
		return find()
	}
	e := Engine{}
	board := point.NewBoard(e.Timing().Heartbeat, nil)
	defer board.Close()
	m, err := e.Start(t.Context(), harness.Spec{Name: "alpha", Members: 1}, harness.Env{
		Timing: e.Timing(), Board: board, Recorder: recorder.New(e.Timing()), Dir: t.TempDir(), Log: zap.NewNop(),
	})
	require.NoError(t, err)
	require.Equal(t, 2, looks)
	require.NoError(t, m.Close())
}
