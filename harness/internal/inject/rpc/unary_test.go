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
	"github.com/stormwatch/stormwatch/harness/internal/inject/point"
	"github.com/stormwatch/stormwatch/harness/internal/model/recorder"
	"github.com/stormwatch/stormwatch/harness/record"
)

// callResult describes a call under a fault: when etcd executed it, when the caller got a response, and with which error.
type callResult struct {
	effect, answered time.Duration // measured from the start of the call, or negative if it never happened
	err              error
}

// callWithDecision calls Put with a timeout while the fault d is active on that method. The fault is healed after the duration healed.
func callWithDecision(t *testing.T, d point.Decision, healed, timeout time.Duration) (c callResult) {
	synctest.Test(t, func(t *testing.T) {
		board := point.NewBoard(time.Second, nil)
		defer board.Close()
		m := Member{Board: board, Recorder: recorder.New(bound.Production()), Cluster: "alpha", Name: "m1"}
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
		"a delayed call is executed and answered after the delay": {
			point.Decision{Kind: point.Delay, Delay: second}, hour, minute, callResult{second, second, nil},
		},
		"a hung call is executed and answered when the hang is healed": {
			point.Decision{Kind: point.Hang}, second, minute, callResult{second, second, nil},
		},
		"a call that hangs past its timeout is never executed": {
			point.Decision{Kind: point.Hang}, hour, minute, callResult{never, minute, timedOut},
		},
		"a dropped call is executed but times out even if the drop is healed first": {
			point.Decision{Kind: point.Drop}, second, minute, callResult{0, minute, timedOut},
		},
		"a dropped call is executed but times out while the drop is active": {
			point.Decision{Kind: point.Drop}, hour, minute, callResult{0, minute, timedOut},
		},
		"a failed call returns an error at once and is never executed": {
			point.Decision{Kind: point.Fail}, hour, minute, callResult{never, 0, rpctypes.ErrGRPCTimeout},
		},
		"a call that is delayed past its timeout is never executed": {
			point.Decision{Kind: point.Delay, Delay: hour}, 2 * hour, minute, callResult{never, minute, timedOut},
		},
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
	m := Member{Board: board, Recorder: recorder.New(bound.Production()), Cluster: "alpha", Name: "m1"}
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

// A fault counts as having affected the client only if the record has a message from while the fault was active. So a call that hangs must
// be recorded again when it is released, in case another fault began meanwhile.
func TestHeldCallIsRecordedForALaterFault(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		board := point.NewBoard(time.Second, nil)
		defer board.Close()
		m := Member{Board: board, Recorder: recorder.New(bound.Production()), Cluster: "alpha", Name: "m1"}
		hang, err := board.Throw(m.path(point.Unary("Put")), point.Decision{Kind: point.Hang}.Terms())
		require.NoError(t, err)
		time.AfterFunc(time.Second, func() { m.Recorder.Fault(record.Fault{Scope: record.Scope{Cluster: "alpha"}}) })
		time.AfterFunc(time.Minute, hang.Heal)

		_, err = m.wait(t.Context(), point.Unary("Put"), m.arrive(point.Unary("Put")))
		require.NoError(t, err)
		messages := m.Recorder.Copy().DeliveryLog("alpha").Messages
		require.Equal(t, time.Minute, messages[len(messages)-1].At)
	})
}
