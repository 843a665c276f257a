package link_test

import (
	"errors"
	"io"
	"net"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/harness/internal/inject/link"
	"github.com/stormwatch/stormwatch/harness/internal/inject/point"
)

// fixture is a link between a client and an etcd member, with both ends of one connection. It is used in virtual time.
type fixture struct {
	board          *point.Board
	link           *link.Link
	client, member net.Conn
}

func newFixture(t *testing.T) *fixture {
	t.Helper()
	e := &fixture{board: point.NewBoard(time.Second, nil)}
	e.link = link.ToClients(e.board, "link", "m1")
	near, far := net.Pipe()
	var err error
	e.client, err = e.link.Wrap(near)
	require.NoError(t, err)
	e.member = far
	t.Cleanup(func() {
		e.board.Close()
		_ = e.client.Close()
		_ = e.member.Close()
	})
	return e
}

func (f *fixture) enable(t *testing.T, n point.Name, d point.Decision) *point.Thrown {
	t.Helper()
	enabled, err := f.board.Throw(f.board.Path("link", "m1", n), d.Terms())
	require.NoError(t, err)
	return enabled
}

// receive reads n bytes in the background.
func receive(c net.Conn, n int) <-chan error {
	done := make(chan error, 1)
	go func() {
		_, err := io.ReadFull(c, make([]byte, n))
		done <- err
	}()
	return done
}

func TestDataPassesAnOpenLink(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		e := newFixture(t)
		got := receive(e.member, 5)
		_, err := e.client.Write([]byte("hello"))
		require.NoError(t, err)
		require.NoError(t, <-got)
		answered := receive(e.client, 2)
		_, err = e.member.Write([]byte("ok"))
		require.NoError(t, err)
		require.NoError(t, <-answered)
		require.Equal(t, 1, e.link.Open())
	})
}

func TestDelayedDataArrivesLater(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		e := newFixture(t)
		e.enable(t, point.ClientRead, point.Decision{Kind: point.Delay, Delay: 250 * time.Millisecond})
		got := receive(e.member, 1)
		began := time.Now()
		_, err := e.client.Write([]byte("x"))
		require.NoError(t, err)
		require.NoError(t, <-got)
		require.Equal(t, 250*time.Millisecond, time.Since(began))
	})
}

// gRPC reads a large message in several pieces. A delay must apply once to the whole message, and not once to each read.
func TestMultiReadDataIsDelayedOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		e := newFixture(t)
		e.enable(t, point.ClientWrite, point.Decision{Kind: point.Delay, Delay: time.Second})
		began := time.Now()
		sent := make(chan error, 1)
		go func() {
			_, err := e.member.Write([]byte("large"))
			sent <- err
		}()
		require.NoError(t, <-receive(e.client, 2))
		require.NoError(t, <-receive(e.client, 3))
		require.NoError(t, <-sent)
		require.Equal(t, time.Second, time.Since(began))

		answered := receive(e.client, 1)
		time.Sleep(time.Minute)
		began = time.Now()
		_, err := e.member.Write([]byte("x"))
		require.NoError(t, err)
		require.NoError(t, <-answered)
		require.Equal(t, time.Second, time.Since(began))
	})
}

// When a member closes a connection, a delay applies to the close as it does to data. If the client's writes failed before its reads did,
// the client would see a connection that is both open and closed.
func TestDelayAppliesToMemberClose(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		e := newFixture(t)
		e.enable(t, point.ClientWrite, point.Decision{Kind: point.Delay, Delay: time.Second})
		require.NoError(t, e.member.Close())
		began := time.Now()
		_, err := e.client.Write([]byte("x"))
		require.Error(t, err)
		require.Equal(t, time.Second, time.Since(began))
	})
}

func TestHeldDataArrivesAfterTheHeal(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		e := newFixture(t)
		hang := e.enable(t, point.ClientWrite, point.Decision{Kind: point.Hang})
		got := receive(e.client, 1)
		began := time.Now()
		_, err := e.member.Write([]byte("x"))
		require.NoError(t, err)
		time.AfterFunc(time.Hour, hang.Heal)
		require.NoError(t, <-got)
		require.Equal(t, time.Hour, time.Since(began))
	})
}

// A real socket accepts writes even while the other side reads nothing, and so must a hung link. Otherwise gRPC could not close the
// connection, because it first writes its last frames.
func TestWriteDoesNotBlockDuringHang(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		e := newFixture(t)
		hang := e.enable(t, point.ClientRead, point.Decision{Kind: point.Hang})
		began := time.Now()
		for _, word := range []string{"one", "two", "three"} {
			_, err := e.client.Write([]byte(word))
			require.NoError(t, err)
		}
		require.Zero(t, time.Since(began))
		time.AfterFunc(time.Hour, hang.Heal)
		got := make([]byte, len("onetwothree"))
		_, err := io.ReadFull(e.member, got)
		require.NoError(t, err)
		require.Equal(t, "onetwothree", string(got))
		require.Equal(t, time.Hour, time.Since(began))

		after := receive(e.member, 4)
		_, err = e.client.Write([]byte("four"))
		require.NoError(t, err)
		require.NoError(t, <-after)
	})
}

func TestCloseDiscardsHeldData(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		e := newFixture(t)
		hang := e.enable(t, point.ClientRead, point.Decision{Kind: point.Hang})
		_, err := e.client.Write([]byte("x"))
		require.NoError(t, err)
		require.NoError(t, e.client.Close())
		require.Zero(t, e.link.Open())
		hang.Heal()
		require.ErrorIs(t, <-receive(e.member, 1), io.EOF)
	})
}

// A byte stream cannot lose bytes in the middle: a connection that lost some delivers nothing more, and is cut when the fault is healed.
func TestHealAfterDropCutsConnection(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		e := newFixture(t)
		drop := e.enable(t, point.ClientRead, point.Decision{Kind: point.Drop})
		got := receive(e.member, 1)
		for range 3 {
			_, err := e.client.Write([]byte("x"))
			require.NoError(t, err)
		}
		synctest.Wait()
		require.Equal(t, 1, e.link.Open())
		drop.Heal()
		require.Error(t, <-got, "the lost byte arrived")
		synctest.Wait()
		require.Zero(t, e.link.Open())
	})
}

func TestResetReturnsErrCut(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		e := newFixture(t)
		e.enable(t, point.ClientRead, point.Decision{Kind: point.Reset})
		_, err := e.client.Write([]byte("x"))
		require.ErrorIs(t, err, link.ErrCut)
		require.Zero(t, e.link.Open())
	})
}

func TestCutReachesIdleConnections(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		e := newFixture(t)
		got := receive(e.client, 1)
		e.link.Cut()
		require.ErrorIs(t, <-got, link.ErrCut)
	})
}

func TestAcceptPointControlsNewConnections(t *testing.T) {
	for name, c := range map[string]struct {
		decision point.Decision
		want     error
	}{
		"admits a new connection under a delay":                        {point.Decision{Kind: point.Delay, Delay: time.Second}, nil},
		"refuses a new connection when the failpoint is set to refuse": {point.Decision{Kind: point.Refuse}, link.ErrRefused},
		"refuses a new connection when the failpoint is set to drop":   {point.Decision{Kind: point.Drop}, link.ErrRefused},
		"cuts a new connection when the failpoint is set to reset":     {point.Decision{Kind: point.Reset}, link.ErrCut},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				e := newFixture(t)
				e.enable(t, point.ClientAccept, c.decision)
				err := e.link.Admit(nil)
				require.True(t, errors.Is(err, c.want) || err == nil && c.want == nil, "%v", err)
			})
		})
	}
}

func TestDownLinkRefusesUntilUp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		e := newFixture(t)
		e.link.Down()
		require.Zero(t, e.link.Open())
		require.ErrorIs(t, e.link.Admit(nil), link.ErrRefused)
		near, far := net.Pipe()
		defer far.Close()
		_, err := e.link.Wrap(near)
		require.ErrorIs(t, err, link.ErrRefused)
		e.link.Up()
		require.NoError(t, e.link.Admit(nil))
	})
}

// A delay must add the same latency to each piece of data, even for a reader such as TLS, which reads small pieces and never fills its
// buffer.
func TestDelayDoesNotLimitTheBandwidth(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const pieces, gap = 50, 10 * time.Millisecond
		e := newFixture(t)
		e.enable(t, point.ClientWrite, point.Decision{Kind: point.Delay, Delay: time.Second})
		began := time.Now()
		go func() {
			for i := range byte(pieces) {
				_, _ = e.member.Write([]byte{i})
				time.Sleep(gap)
			}
		}()

		b := make([]byte, 1024)
		for i := range byte(pieces) {
			n, err := e.client.Read(b)
			require.NoError(t, err)
			require.Equal(t, []byte{i}, b[:n])
			require.Equal(t, time.Second+time.Duration(i)*gap, time.Since(began), "piece %d", i)
		}
	})
}

func TestCutDiscardsDataThatWasReadAhead(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		e := newFixture(t)
		e.enable(t, point.ClientWrite, point.Decision{Kind: point.Delay, Delay: time.Second})
		go func() {
			_, _ = e.member.Write([]byte("a"))
			_, _ = e.member.Write([]byte("b"))
		}()
		require.NoError(t, <-receive(e.client, 1))
		e.link.Cut()
		require.ErrorIs(t, <-receive(e.client, 1), link.ErrCut)
	})
}

func TestHealedDropCutsConnectionUnderADelay(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		e := newFixture(t)
		e.enable(t, point.ClientRead, point.Decision{Kind: point.Delay, Delay: time.Millisecond})
		drop := e.enable(t, point.ClientRead, point.Decision{Kind: point.Drop})
		_, err := e.client.Write([]byte("x"))
		require.NoError(t, err)
		time.Sleep(time.Minute)
		require.Equal(t, 1, e.link.Open())

		drop.Heal()
		synctest.Wait()
		require.Zero(t, e.link.Open(), "the connection has lost data, and nothing tells the client")
	})
}

// Data that was written during a drop is lost, even if a delay keeps that data queued until after the drop is healed.
func TestDelayDoesNotCancelADrop(t *testing.T) {
	for _, at := range []point.Name{point.ClientRead, point.ClientWrite} {
		t.Run(string(at), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				e := newFixture(t)
				from, to := e.client, e.member
				if at == point.ClientWrite {
					from, to = to, from
				}
				e.enable(t, at, point.Decision{Kind: point.Delay, Delay: time.Minute})
				received := receive(to, 2)
				_, err := from.Write([]byte("a"))
				require.NoError(t, err)
				time.Sleep(time.Second)

				drop := e.enable(t, at, point.Decision{Kind: point.Drop})
				_, err = from.Write([]byte("b"))
				require.NoError(t, err)
				time.Sleep(time.Second)
				drop.Heal()
				require.Error(t, <-received)
			})
		})
	}
}
