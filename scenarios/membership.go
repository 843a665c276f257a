package scenarios

import (
	"fmt"
	"time"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/fault"
)

// reconfigDelay is how long the members of a cluster must have been connected before etcd accepts a membership change.
const reconfigDelay = 5 * time.Second

// membership returns the scenarios in which members join and leave.
func membership() []harness.Scenario {
	return []harness.Scenario{
		{
			Name:     "member-added-under-watch",
			Summary:  "A new member joins, then the watched member crashes.",
			Incident: "like pingcap/tiflow #8812, where a client never learned of the members that had joined",
			Body:     memberAdded,
		},
		{
			Name:     "learner-promoted",
			Summary:  "A learner joins. It appears in the member list, but rejects clients until it is promoted.",
			Incident: "etcd #13853, #12789: clients that took their endpoints from the member list were rejected by a learner",
			Body:     learnerPromoted,
		},
		{
			Name:     "watched-member-removed",
			Summary:  "The watched member is removed from the cluster.",
			Incident: "pingcap/tiflow #6583: a client kept dialing removed members, and its lag stayed high",
			Body:     watchedMemberRemoved,
		},
		{
			Name:     "all-members-replaced",
			Summary:  "New members join and all old ones are removed, one by one, as in a migration.",
			Incident: "etcd #12778, pingcap/tiflow #8812: clients stopped working once all the original members had been replaced",
			Body:     allMembersReplaced,
		},
		{
			Name:     "member-wiped-and-rejoined",
			Summary:  "The watched member loses its disk and rejoins under the same name, with no data.",
			Incident: "etcd #13527: a host loses its storage and comes back empty",
			Body:     memberWiped,
		},
		{
			Name:     "advertised-address-unreachable",
			Summary:  "All members advertise unreachable addresses. Only the configured endpoints work.",
			Incident: "tikv/pd #7499: a client that trusts the member list dials an address that only the members can reach",
			Body:     advertisedUnreachable,
		},
	}
}

func memberAdded(w *harness.World) {
	alpha := w.Cluster("alpha")
	leader := alpha.Leader()
	w.StartManager(harness.WatchOn(leader))
	w.Sleep(reconfigDelay)

	added := w.Inject(fault.AddMember(alpha))
	added.RequireRecovery(alpha)
	kill := w.Inject(fault.Kill(leader))
	kill.RequireRecovery(alpha)
	kill.RequireCalm("beta")

	kill.Heal()
	w.RequireFresh(alpha)
}

func learnerPromoted(w *harness.World) {
	alpha := w.Cluster("alpha")
	w.StartManager(harness.WatchOn(alpha.Leader()))
	w.Sleep(reconfigDelay)

	learner := w.Inject(fault.AddLearner(alpha))
	w.Sleep(max(w.Bounds().Discovered(), 2*waitBounds(w).FaultEstimate()))
	learner.RequireRecovery(alpha)
	learner.RequireCalm("beta")

	learner.Heal()
	w.RequireFresh(alpha)
}

func watchedMemberRemoved(w *harness.World) {
	alpha := w.Cluster("alpha")
	follower := alpha.Followers()[0]
	w.StartManager(harness.WatchOn(follower))
	w.Sleep(reconfigDelay)

	remove := w.Inject(fault.RemoveMember(follower))
	remove.RequireRecovery(alpha)
	remove.RequireCalm("beta")
}

func allMembersReplaced(w *harness.World) {
	alpha := w.Cluster("alpha")
	w.StartManager(harness.WatchOn(alpha.Leader()))

	w.Sleep(reconfigDelay)

	var last *harness.Injection
	for _, old := range alpha.Members() {
		w.Inject(fault.AddMember(alpha))
		if w.Timing().Sync == 0 {
			if err := w.Reload(w.Clusters()...); err != nil {
				w.Abort(fmt.Errorf("its Timing has no Sync, so it cannot find new members: %w", err))
			}
		}
		w.Sleep(max(reconfigDelay, w.Bounds().Discovered()))
		last = w.Inject(fault.RemoveMember(old))
	}
	last.RequireRecovery(alpha)
	last.RequireCalm("beta")
}

func memberWiped(w *harness.World) {
	alpha := w.Cluster("alpha")
	follower := alpha.Followers()[0]
	w.StartManager(harness.WatchOn(follower))
	w.Sleep(reconfigDelay)

	wipe := w.Inject(fault.WipeAndRejoin(follower))
	wipe.RequireRecovery(alpha)
	wipe.RequireCalm("beta")
}

func advertisedUnreachable(w *harness.World) {
	alpha := w.Cluster("alpha")
	w.StartManager(harness.WatchOn(alpha.Leader()))

	for _, m := range alpha.Members() {
		wrong := w.Inject(fault.MisadvertiseMember(m))
		wrong.RequireRecovery(alpha)
	}
	w.Sleep(w.Timing().Sync + w.Timing().RequestTimeout)
	freeze := w.Inject(fault.Freeze(alpha.Member(harness.RoleWatched)))
	freeze.RequireRecovery(alpha)
	freeze.RequireCalm("beta")

	freeze.Heal()
	w.RequireFresh(alpha)
}
