package fault

import (
	"context"
	"fmt"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/internal/etcd/cluster"
	"github.com/stormwatch/stormwatch/harness/record"
)

var removeMember = define("RemoveMember", "the member is removed from its cluster and stopped; its data is deleted",
	func(w *harness.World, on resolvedArgs) (harness.Plan, error) {
		return harness.Plan{
			Scope: memberScope(record.Unreachable|record.Silent, on.member),
			Do: func(ctx context.Context) (func(context.Context) error, error) {
				ctx, cancel := context.WithTimeout(ctx, membershipTimeout(w))
				defer cancel()
				return nil, on.member.Cluster().RemoveMember(ctx, on.member)
			},
		}, checkRemovable(w, on.member)
	})

// RemoveMember removes a member from its cluster, stops it and deletes its data. The fault ends when the member has stopped.
func RemoveMember(m harness.Referrer) Fault { return removeMember.onMember(m) }

// checkRemovable returns an error if the cluster could not commit the removal of the member, or would have no members left.
func checkRemovable(w *harness.World, m *cluster.Member) error {
	if len(peers(m)) == 0 {
		return fmt.Errorf("%s is the only member of its cluster", m)
	}
	return checkMembershipChange(w, m.Cluster(), nil, []string{m.Name()})
}
