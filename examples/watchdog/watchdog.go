package watchdog

import (
	"context"
	"errors"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc"
	"google.golang.org/grpc/connectivity"
	health "google.golang.org/grpc/health/grpc_health_v1"
)

const (
	probeInterval = time.Second
	probeTimeout  = time.Second
	pingTimeout   = 500 * time.Millisecond
	loginPause    = time.Minute
)

// awaitBetterMember probes the current member until the watch should move, and returns the index of the member to move to.
// If ctx ends first, it returns the index of the current member.
func (f *Follower) awaitBetterMember(ctx context.Context) int {
	for {
		if _, works := f.probe(ctx, f.members[f.current]); !works {
			other, revision, found := f.findWorkingMember(ctx)
			if found && f.shouldMove(ctx, revision) {
				return other
			}
		}
		if !sleep(ctx, probeInterval) {
			return f.current
		}
	}
}

// findWorkingMember returns the index and the revision of the first member after the current one that answers a probe.
func (f *Follower) findWorkingMember(ctx context.Context) (index int, revision int64, found bool) {
	for offset := 1; offset < len(f.members); offset++ {
		index := (f.current + offset) % len(f.members)
		if revision, works := f.probe(ctx, f.members[index]); works {
			return index, revision, true
		}
	}
	return 0, 0, false
}

// shouldMove reports whether to leave the current member, which has failed a probe, for a member that has answered with otherRevision.
func (f *Follower) shouldMove(ctx context.Context, otherRevision int64) bool {
	member := f.members[f.current]
	if member.GetState() != connectivity.Ready {
		return true
	}
	// If the watch lacks nothing, a move can only harm it, since it costs a new watch and a login on a cluster that is already in trouble.
	if otherRevision <= f.revision.Load() {
		return false
	}
	// If a ping is slow too, the probe may only have waited behind a large value on a slow link. Each move would restart that transfer.
	if !answersPing(ctx, member) {
		return false
	}
	// The whole cluster may have been slow, as in an election. So the member must fail again, after the other member has answered.
	_, works := f.probe(ctx, member)
	return !works && ctx.Err() == nil
}

// probe makes a linearizable read through a member, and returns the cluster's revision. A member that has fallen behind cannot answer such
// a read. The read counts a single key, which need not exist, so it costs etcd little.
func (f *Follower) probe(ctx context.Context, member *grpc.ClientConn) (revision int64, works bool) {
	readCtx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	request := &pb.RangeRequest{Key: []byte(f.Prefix + "\x00"), CountOnly: true}
	response, err := pb.NewKVClient(member).Range(readCtx, request)
	// After a change of the password, each probe would log in with the old password, and etcd spends processor time on every login.
	if errors.Is(err, rpctypes.ErrAuthFailed) {
		sleep(ctx, loginPause)
	}
	if err != nil {
		return 0, false
	}
	return response.Header.Revision, true
}

// answersPing reports whether a member quickly answers a gRPC health check, which needs the network but neither the disk nor a quorum.
func answersPing(ctx context.Context, member *grpc.ClientConn) bool {
	ctx, cancel := context.WithTimeout(ctx, pingTimeout)
	defer cancel()
	_, err := health.NewHealthClient(member).Check(ctx, &health.HealthCheckRequest{})
	return err == nil
}
