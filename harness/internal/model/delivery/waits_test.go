package delivery

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

const ms = time.Millisecond

func TestOnlyCallsThatWaitOrFailAreKept(t *testing.T) {
	l := New()
	call := func(from, to time.Duration, failed bool) {
		l.Advance(from, 0, false)
		id := l.BeginCall("Range")
		l.Advance(to, 0, false)
		l.EndCall(id, failed)
	}
	call(0, 5*ms, false)
	call(1000*ms, 2000*ms, true)
	call(2010*ms, 2020*ms, true) // This is a retry of the previous call, and it fails at once.
	call(5000*ms, 5010*ms, true)
	l.Advance(9000*ms, 0, false)
	l.BeginCall("Watch")
	require.Equal(t, []Wait{
		{Method: "range", From: 1000 * ms, To: 2000 * ms, Failed: true, Retried: true, id: 2},
		{Method: "range", From: 5000 * ms, To: 5010 * ms, Failed: true, id: 4},
		{Method: "watch", From: 9000 * ms, To: Never, id: 5},
	}, l.Copy().Waits)
}

func TestBusyLoopIsSendingWithoutAPause(t *testing.T) {
	for _, c := range []struct {
		name        string
		every, held time.Duration
		busy        bool
	}{
		{"bursts every 10 ms are a busy loop", 10 * ms, 0, true},
		{"bursts every 100 ms are not a busy loop", 100 * ms, 0, false},
		{"bursts every 100 ms are a busy loop if the harness caused the pauses", 100 * ms, 100 * ms, true},
	} {
		l := New()
		for at := time.Duration(0); at < time.Second; at += c.every {
			l.Advance(at, 0, false)
			for range 5 {
				l.RecordSend(0, c.held)
			}
		}
		require.Equal(t, c.busy, len(l.Marks) > 0, c.name)
	}
}
