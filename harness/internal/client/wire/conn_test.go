package wire

import (
	"net"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/harness/bound"
	"github.com/stormwatch/stormwatch/harness/internal/inject/link"
	"github.com/stormwatch/stormwatch/harness/internal/inject/point"
	"github.com/stormwatch/stormwatch/harness/internal/model/delivery"
	"github.com/stormwatch/stormwatch/harness/internal/model/recorder"
)

// With one response a second and a delay of 5 s, five responses are in flight at once. Each must be logged as delivered only when it
// arrives. If the first arrival logged all five, a stale program would look fresh.
func TestDelayedResponseIsLoggedWhenItArrives(t *testing.T) {
	const delay, responses = 5 * time.Second, 10
	for name, at := range map[string]point.Name{
		"logs on arrival when the member delays responses to all clients": point.ClientWrite,
		"logs on arrival when the member delays responses to one manager": point.ClientWrite.Of(1),
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				board := point.NewBoard(time.Second, nil)
				defer board.Close()
				_, err := board.Throw(board.Path("alpha", "m1", at), point.Decision{Kind: point.Delay, Delay: delay}.Terms())
				require.NoError(t, err)
				w := &Wire{Manager: 1, Cluster: "alpha", Board: board, Recorder: recorder.New(bound.Production())}
				w.At = func(string) string { return "m1" }
				near, member := net.Pipe()
				program, err := w.Connect("m1", nil, func() (net.Conn, error) { return link.ToClients(board, "alpha", "m1").Wrap(near) })
				require.NoError(t, err)
				defer program.Close()

				var took []time.Duration
				go func() {
					for range responses {
						sent := time.Now()
						caller{Wire: w, conn: program.(*conn)}.logOnDelivery(func(*delivery.Log) { took = append(took, time.Since(sent)) })
						_, _ = member.Write([]byte{0})
						time.Sleep(time.Second)
					}
				}()
				for range responses {
					_, err := program.Read(make([]byte, 16))
					require.NoError(t, err)
				}

				require.Len(t, took, responses)
				for _, one := range took {
					require.Equal(t, delay, one)
				}
			})
		})
	}
}
