package rpc

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/stormwatch/stormwatch/harness/bound"
	"github.com/stormwatch/stormwatch/harness/point"
	"github.com/stormwatch/stormwatch/harness/record"
)

// callResult is a call under a decision: when its effect took place and when it was answered, since the start, and with what.
type callResult struct {
	effect, answered time.Duration // negative: never
	err              error
}

// callWithDecision makes a call to Put with a timeout, under a decision that is healed after a while.
func callWithDecision(t *testing.T, d point.Decision, healed, timeout time.Duration) (c callResult) {
	synctest.Test(t, func(t *testing.T) {
		board := point.NewBoard(time.Second, nil)
		defer board.Close()
		m := Member{Board: board, Recorder: record.NewRecorder(bound.Production()), Cluster: "alpha", Name: "m1"}
		enabled, err := board.Throw(m.path(point.Unary("Put")), d.Terms())
		require.NoError(t, err)
		time.AfterFunc(healed, enabled.Heal)
		ctx, cancel := context.WithTimeout(t.Context(), timeout)
		defer cancel()
		began := time.Now()
		c.effect = -1
		_, c.err = m.interceptUnary(ctx, nil, &grpc.UnaryServerInfo{FullMethod: "/etcdserverpb.KV/Put"},
			func(context.Context, any) (any, error) {
				c.effect = time.Since(began)
				return nil, nil
			})
		c.answered = time.Since(began)
		<-time.After(healed)
	})
	return c
}

func TestUnaryPointControlsEffectAndResponse(t *testing.T) {
	const never, second, minute, hour = -1, time.Second, time.Minute, time.Hour
	timedOut := status.FromContextError(context.DeadlineExceeded).Err()
	for name, test := range map[string]struct {
		decision        point.Decision
		healed, timeout time.Duration
		want            callResult
	}{
		"delay":              {point.Decision{Kind: point.Delay, Delay: second}, hour, minute, callResult{second, second, nil}},
		"hang, healed":       {point.Decision{Kind: point.Hang}, second, minute, callResult{second, second, nil}},
		"hang, given up":     {point.Decision{Kind: point.Hang}, hour, minute, callResult{never, minute, timedOut}},
		"drop, healed":       {point.Decision{Kind: point.Drop}, second, minute, callResult{0, minute, timedOut}},
		"drop, given up":     {point.Decision{Kind: point.Drop}, hour, minute, callResult{0, minute, timedOut}},
		"fail":               {point.Decision{Kind: point.Fail}, hour, minute, callResult{never, 0, rpctypes.ErrGRPCTimeout}},
		"delay, all in vain": {point.Decision{Kind: point.Delay, Delay: hour}, 2 * hour, minute, callResult{never, minute, timedOut}},
	} {
		t.Run(name, func(t *testing.T) {
			got := callWithDecision(t, test.decision, test.healed, test.timeout)
			require.Equal(t, status.Code(test.want.err), status.Code(got.err))
			if status.Code(test.want.err) != codes.DeadlineExceeded {
				require.Equal(t, test.want.err, got.err)
			}
			require.Equal(t, test.want.effect, got.effect)
			require.Equal(t, test.want.answered, got.answered)
		})
	}
}

func TestUnaryPointIgnoresOtherMethods(t *testing.T) {
	board := point.NewBoard(time.Second, nil)
	defer board.Close()
	m := Member{Board: board, Recorder: record.NewRecorder(bound.Production()), Cluster: "alpha", Name: "m1"}
	enabled, err := board.Throw(m.path(point.Unary("Txn")), point.Decision{Kind: point.Fail}.Terms())
	require.NoError(t, err)
	defer enabled.Heal()
	answer, err := m.interceptUnary(t.Context(), nil, &grpc.UnaryServerInfo{FullMethod: "/etcdserverpb.KV/Put"},
		func(context.Context, any) (any, error) {
			return "answer", nil
		})
	require.NoError(t, err)
	require.Equal(t, "answer", answer)
}

// A fault has hit the client only if the record has a message from while that fault was active.
func TestHeldCallIsRecordedForALaterFault(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		board := point.NewBoard(time.Second, nil)
		defer board.Close()
		m := Member{Board: board, Recorder: record.NewRecorder(bound.Production()), Cluster: "alpha", Name: "m1"}
		hang, err := board.Throw(m.path(point.Unary("Put")), point.Decision{Kind: point.Hang}.Terms())
		require.NoError(t, err)
		time.AfterFunc(time.Second, func() { m.Recorder.Fault(record.Fault{Scope: record.Scope{Cluster: "alpha"}}) })
		time.AfterFunc(time.Minute, hang.Heal)

		m.pass(t.Context(), point.Unary("Put"))
		messages := m.Recorder.Copy().DeliveryLog("alpha").Messages
		require.Equal(t, time.Minute, messages[len(messages)-1].At)
	})
}
