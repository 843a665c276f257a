package engine

import (
	"context"
	"errors"
	"fmt"
	"slices"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/stormwatch/stormwatch/harness/bound"
	"github.com/stormwatch/stormwatch/harness/internal/model/runstate"
)

// Membership changes the member list of a cluster in the same way on every engine: through the members' direct clients, as etcdctl would.
// Engines use it, and start and stop the members themselves.
type Membership struct {
	Members Answers
	// Names are the members that belong to the cluster now.
	Names  []string
	Timing bound.Timing
	// Before is the old id of a member that rejoins with the same peer URL, or zero for a new member. Other members may still list it.
	Before uint64
	// Learner means that Announce adds a learner, which has no vote until it is promoted.
	Learner bool
}

// Joined is what a new member must know before it starts: its own id and the cluster's.
type Joined struct{ ID, ClusterID uint64 }

// Announce adds a new member with this peer URL, which no other member may have, to the member list. etcd refuses a new member until all
// members have been connected for five seconds, so Announce retries until etcd accepts it or ctx ends. The new member will fetch the list
// from any of the others when it starts. Announce therefore also waits, for at most two election timeouts, until every running member lists
// it.
func (m Membership) Announce(ctx context.Context, peerURL string) (Joined, error) {
	var joined Joined
	err := m.change(ctx, "", func(ctx context.Context, d Direct) error {
		add := d.MemberAdd
		if m.Learner {
			add = d.MemberAddAsLearner
		}
		resp, err := add(ctx, []string{peerURL})
		if err == nil {
			joined = Joined{ID: resp.Member.GetID(), ClusterID: resp.Header.GetClusterId()}
			return nil
		}
		// An earlier attempt that timed out may still have added the member, so look for it in the list. In that case the cluster may have
		// no quorum until the new member runs, so the lookup is a serializable read.
		if found, findErr := m.find(ctx, d, peerURL); findErr == nil {
			joined = found
			return nil
		}
		return err
	})
	if err != nil {
		return Joined{}, err
	}
	m.awaitListed(ctx, joined.ID)
	return joined, nil
}

// Expel removes the member with this name and id from the member list. It sends the request to the other members, and blocks until one of
// them has carried it out, or ctx ends.
func (m Membership) Expel(ctx context.Context, name string, id uint64) error {
	return m.change(ctx, name, func(ctx context.Context, d Direct) error {
		_, err := d.MemberRemove(ctx, id)
		if errors.Is(err, rpctypes.ErrMemberNotFound) {
			return nil // an earlier attempt that timed out has removed the member
		}
		return err
	})
}

// change sends a request to each running member in turn, except for the one that is leaving, until it succeeds or ctx ends. Members that
// believe that they lead come first. Each attempt is limited to two election timeouts, because a member may be hung.
func (m Membership) change(ctx context.Context, leaving string, request func(context.Context, Direct) error) error {
	err := errors.New("no other member is running")
	waitErr := runstate.PollUntil(ctx, m.Timing.Heartbeat, func() bool {
		for _, leads := range []bool{true, false} {
			for _, name := range m.Names {
				direct, downErr := m.Members.Direct(name)
				if name == leaving || downErr != nil || m.Members.Status(name).Leads() != leads {
					continue
				}
				attempt, cancel := context.WithTimeout(ctx, 2*m.Timing.Election)
				err = request(attempt, direct)
				cancel()
				if err == nil {
					return true
				}
			}
		}
		return false
	})
	if waitErr != nil {
		return fmt.Errorf("%w: %w", waitErr, err)
	}
	return nil
}

// awaitListed waits until every running member lists the member with this id. A member that has stopped applying entries never will, so the
// wait is limited to two election timeouts.
func (m Membership) awaitListed(ctx context.Context, id uint64) {
	ctx, cancel := context.WithTimeout(ctx, 2*m.Timing.Election)
	defer cancel()
	_ = runstate.PollUntil(ctx, m.Timing.Observe, func() bool {
		return !slices.ContainsFunc(m.Names, func(name string) bool { return !m.listsMember(ctx, name, id) })
	})
}

// listsMember reports whether a member lists the member with this id. It is true for a member that is down, since we need not wait for it.
func (m Membership) listsMember(ctx context.Context, name string, id uint64) bool {
	direct, err := m.Members.Direct(name)
	if err != nil {
		return true
	}
	list, err := direct.MemberList(ctx, clientv3.WithSerializable())
	return err == nil && slices.ContainsFunc(list.Members, func(o *pb.Member) bool { return o.GetID() == id })
}

// find looks up the new member by its peer URL.
func (m Membership) find(ctx context.Context, d Direct, peerURL string) (Joined, error) {
	list, err := d.MemberList(ctx, clientv3.WithSerializable())
	if err != nil {
		return Joined{}, err
	}
	for _, o := range list.Members {
		if o.GetID() != m.Before && slices.Contains(o.GetPeerURLs(), peerURL) {
			return Joined{ID: o.GetID(), ClusterID: list.Header.GetClusterId()}, nil
		}
	}
	return Joined{}, fmt.Errorf("no member has the peer URL %s", peerURL)
}
