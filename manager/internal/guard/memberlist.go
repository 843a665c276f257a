package guard

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
)

// syncMembers updates the pool's endpoints from the member list until ctx ends. When a different server answers for a listed member, it
// reads the list at once, since the member may have been replaced.
func (c *Client) syncMembers(ctx context.Context) {
	o := c.cfg.Options
	retry := Backoff{Base: o.BackoffBase, Limit: o.BackoffCap, Rand: c.cfg.Rand}
	for ctx.Err() == nil {
		wait := o.SyncInterval
		var list *pb.MemberListResponse
		err := c.tryMembers(ctx, "list members", "", func(ctx context.Context, client *clientv3.Client) (_ *pb.ResponseHeader, err error) {
			list, err = pb.NewClusterClient(client.ActiveConnection()).MemberList(ctx, &pb.MemberListRequest{Linearizable: true})
			return list.GetHeader(), err
		})
		switch {
		case err == nil:
			c.pool.merge(list)
			retry.Reset()
			c.listErr.Store(nil)
		case IsAnswer(err): // with authentication, etcd 3.5.28 and 3.6.9 list the members for administrators only
			err = fmt.Errorf("cannot list members, so configure the endpoints of all members and set Options.WithoutSync: %w", err)
			if c.listErr.CompareAndSwap(nil, &err) {
				c.log.Warn("cluster does not list its members", zap.Error(err))
			}
		default:
			wait = min(wait, retry.Next())
		}
		pauseUntil(ctx, wait, c.pool.resync)
	}
}

// merge applies a member list. It adds advertised endpoints and keeps configured ones. It drops and disconnects a discovered endpoint that
// is no longer advertised or now belongs to a different member.
func (p *pool) merge(list *pb.MemberListResponse) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.closed {
		return
	}
	listed := make(map[*member]bool)
	for _, entry := range list.Members {
		// A member without a name has not started yet. An entry without ids is a proxy listing itself, and cannot be verified.
		id := serverID{list.Header.GetClusterId(), entry.ID}
		if entry.Name == "" || id.cluster == 0 || id.member == 0 {
			continue
		}
		for _, endpoint := range entry.ClientURLs {
			known := slices.IndexFunc(p.members, func(m *member) bool {
				return authority(m.endpoint) == authority(endpoint) && (m.configured || m.expected == id)
			})
			// A learner serves neither watches nor linearizable reads until it is promoted. A configured learner stays as a last resort.
			switch {
			case known >= 0:
				p.members[known].id, p.members[known].learner = entry.ID, entry.IsLearner
				listed[p.members[known]] = !entry.IsLearner
			case !entry.IsLearner && !p.cfg.downgradesTLS(endpoint):
				found := &member{endpoint: endpoint, id: entry.ID, expected: id}
				p.members = append(p.members, found)
				listed[found] = true
			}
		}
	}
	p.members = slices.DeleteFunc(slices.Clone(p.members), func(m *member) bool {
		m.advertised = listed[m]
		gone := !m.configured && !listed[m]
		if gone {
			p.disconnect(m)
		}
		return gone
	})
	// Member lists have no defined order, and the pool's order must not depend on it.
	slices.SortFunc(p.members[len(p.configured):], byEndpoint)
}

func byEndpoint(a, b *member) int { return cmp.Compare(a.endpoint, b.endpoint) }
