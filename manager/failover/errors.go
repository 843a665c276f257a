package failover

import (
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// This file decides what etcd's errors mean.

// resultOf interprets the error of a probe. etcd checks the user's token and permissions only after the member has caught up, so an auth
// error still proves that the member is up to date.
func resultOf(err error) result {
	switch rpctypes.Error(err) {
	case rpctypes.ErrPermissionDenied, rpctypes.ErrUserEmpty: // etcd does not log these
		return result{answered: true, err: err}
	case rpctypes.ErrInvalidAuthToken, rpctypes.ErrAuthOldRevision:
		return result{answered: true, refused: true, err: err}
	}

	// Match a learner's error by its text, because its code and its Go name differ between etcd releases.
	learner := rpctypes.ErrorDesc(err) == "etcdserver: rpc not supported for learner"
	return result{refused: learner || status.Code(err) == codes.Unimplemented, err: err}
}

// needsLogin reports whether a request might succeed with a new token.
func needsLogin(err error) bool {
	switch rpctypes.Error(err) {
	case rpctypes.ErrInvalidAuthToken, rpctypes.ErrAuthOldRevision, rpctypes.ErrUserEmpty:
		return true
	}
	return false
}

func isTimeout(err error) bool {
	return rpctypes.Error(err) == rpctypes.ErrTimeout || status.Code(err) == codes.DeadlineExceeded
}

// isTransient reports whether etcd has failed a request because of an election, a shutdown or a stall. ErrNoLeader does not count, since a
// caller requests it with WithRequireLeader.
func isTransient(err error) bool {
	known, ok := rpctypes.Error(err).(rpctypes.EtcdError)
	if !ok || known == rpctypes.ErrNoLeader {
		return false
	}
	return known.Code() == codes.Unavailable
}

// mayBeBehind reports whether a probe has failed while its member was still catching up.
func mayBeBehind(err error) bool { return isTimeout(err) || isTransient(err) }
