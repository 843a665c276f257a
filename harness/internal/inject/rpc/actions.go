package rpc

import (
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"go.etcd.io/etcd/server/v3/lease"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// Refuse rejects a request with the error of an overloaded member. For a lease renewal, it uses the error of a member that has just lost
// its leadership. etcd gives neither error a gRPC status, so both arrive with the code Unknown.
func Refuse(c Call) (any, error) {
	if c.Method == "LeaseKeepAlive" {
		return nil, status.Error(codes.Unknown, lease.ErrNotPrimary.Error())
	}
	return nil, rpctypes.ErrTooManyRequests
}

// LoseResponse executes a request, but returns the timeout error that a member returns if the leader fails before the outcome is known.
func LoseResponse(c Call) (any, error) {
	_, _ = c.Apply(c.Context)
	return nil, rpctypes.ErrGRPCTimeoutDueToLeaderFail
}

// ErrDelayed is the error for a write that times out, and is still applied later.
var ErrDelayed = rpctypes.ErrGRPCTimeout

// ErrBroken is gRPC's error for a call whose connection ends.
var ErrBroken = status.Error(codes.Unavailable, "error reading from server: EOF")

// Stall leaves a request unanswered until etcd's own timeout, as during an election, or until the client gives up.
func (r *Requests) Stall(c Call) (any, error) {
	timer := time.NewTimer(r.Timeout())
	defer timer.Stop()
	select {
	case <-timer.C:
		return nil, rpctypes.ErrGRPCTimeout
	case <-c.Context.Done():
		return nil, contextError(c.Context)
	}
}
