package scenarios

import (
	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/fault"
)

// leader returns the scenarios in which the leader changes, crashes or is isolated.
func leader() []harness.Scenario {
	return []harness.Scenario{
		{
			Name:     "leader-moved",
			Summary:  "The leader hands over leadership while it serves the watch.",
			Incident: "tikv/pd #7780: the etcd leader changed and PD noticed five minutes later",
			Body:     leaderMoved,
		},
		{
			Name:     "leader-killed",
			Summary:  "The leader crashes while it serves the watch, and comes back later.",
			Incident: "pingcap/tiflow #9144, #7780: after a PD leader change, the checkpoint was stuck until a restart",
			Body:     singleFault(harness.RoleLeader, fault.Kill),
		},
		{
			Name:     "leader-isolated",
			Summary:  "The leader serves the watch, and is cut off from its peers but not from its clients.",
			Incident: "etcd #8980, #7247: watches hang forever on a partitioned member",
			Body:     singleFault(harness.RoleLeader, fault.Isolate),
		},
		{
			Name:     "leader-moved-repeatedly",
			Summary:  "Leadership moves from member to member, faster than the client can settle.",
			Incident: "tikv/pd #7780 and pingcap/tiflow #9144: every leader change was another chance to fall behind",
			Body:     leaderMovedRepeatedly,
		},
		{
			Name:     "leader-restarted",
			Summary:  "The leader crashes and is back before the others have settled on a new one.",
			Incident: "pingcap/tiflow #7780: a checkpoint got stuck after the leader restarted",
			Body:     singleFault(harness.RoleLeader, fault.Restart),
		},
		{
			Name:     "leader-deaf",
			Summary:  "The leader can send to its peers but not receive from them. It gets no replies and steps down.",
			Incident: "etcd #13527, #16276: two leaders at once, one of them isolated",
			Body:     leaderCannotReceive,
		},
		{
			Name:     "leader-unheard",
			Summary:  "The leader can receive from its peers but not send to them. They elect a new leader, and it finds out immediately.",
			Incident: "etcd #8673: a watch on a member that its peers have given up on",
			Body:     leaderCannotSend,
		},
		{
			Name:     "no-leader",
			Summary:  "Two of three members crash. The cluster has no leader for longer than the lease TTL, then recovers.",
			Incident: "pingcap/tidb #10576: no leader for as long as a partition lasted",
			Body:     noLeader,
		},
		{
			Name:     "rolling-restart",
			Summary:  "Every member restarts, one after another, as in an upgrade.",
			Incident: "pingcap/tiflow #9144: stuck after PD's leader changed, until the process was restarted",
			Body:     rollingRestart,
		},
		{
			Name:     "rolling-upgrade",
			Summary:  "Every member is restarted with the next version of etcd, one after another.",
			Incident: "etcd #20793: upgrades from 3.5 to 3.6 stopped halfway",
			Body:     rollingUpgrade,
		},
		{
			Name:     "election-storm",
			Summary:  "Three leaders in a row are isolated as soon as they are elected.",
			Incident: "kubernetes #111116: a prolonged election ended the apiserver's watches on etcd",
			Body:     electionStorm,
		},
	}
}

func leaderMoved(w *harness.World) {
	alpha := w.Cluster("alpha")
	w.StartManager(harness.WatchOn(alpha.Leader()))

	move := w.Inject(fault.MoveLeader(alpha.Followers()[0]))
	move.RequireRecovery(alpha)
	move.RequireCalm("beta")
}

func leaderMovedRepeatedly(w *harness.World) {
	alpha := w.Cluster("alpha")
	w.StartManager(harness.WatchOn(alpha.Leader()))

	var move *harness.Injection
	for range 5 {
		move = w.Inject(fault.MoveLeader(alpha.Followers()[0]))
		w.Sleep(w.Timing().Election)
	}
	move.RequireRecovery(alpha)
	move.RequireCalm("beta")
}

func leaderCannotReceive(w *harness.World) {
	alpha := w.Cluster("alpha")
	leader, others := alpha.Leader(), alpha.Followers()
	w.StartManager(harness.WatchOn(leader))

	cut := w.Inject(fault.PartitionOneWay([]harness.Referrer{others[0], others[1]}, []harness.Referrer{leader}))
	cut.RequireRecovery(alpha)
	cut.RequireCalm("beta")

	cut.Heal()
	w.RequireFresh(alpha)
}

func leaderCannotSend(w *harness.World) {
	alpha := w.Cluster("alpha")
	leader, others := alpha.Leader(), alpha.Followers()
	w.StartManager(harness.WatchOn(leader))

	cut := w.Inject(fault.PartitionOneWay([]harness.Referrer{leader}, []harness.Referrer{others[0], others[1]}))
	cut.RequireRecovery(alpha)
	cut.RequireCalm("beta")

	cut.Heal()
	w.RequireFresh(alpha)
}

func noLeader(w *harness.World) {
	alpha := w.Cluster("alpha")
	w.StartManager(harness.WatchOn(alpha.Followers()[0]))

	lost := w.Inject(fault.LoseQuorum(alpha))
	sleepOutage(w, w.Timing().LeaseTTL+w.Timing().Refresh)
	lost.RequireCalm("beta")

	lost.Heal()
	w.RequireFresh(alpha)
}

func rollingRestart(w *harness.World) {
	alpha := w.Cluster("alpha")
	w.StartManager(harness.WatchOn(alpha.Leader()))

	restart := w.Inject(fault.RollingRestart(alpha))
	restart.RequireRecovery(alpha)
	restart.RequireCalm("beta")
}

func rollingUpgrade(w *harness.World) {
	alpha := w.Cluster("alpha")
	w.StartManager(harness.WatchOn(alpha.Leader()))

	upgrade := w.Inject(fault.Upgrade(alpha, harness.Next))
	upgrade.RequireRecovery(alpha)
	upgrade.RequireCalm("beta")
}

func electionStorm(w *harness.World) {
	alpha := w.Cluster("alpha")
	w.StartManager(harness.WatchOn(alpha.Leader()))

	var cut *harness.Injection
	for range 3 {
		cut = w.Inject(fault.Isolate(alpha.Leader()))
		w.Sleep(w.Bounds().Election())
		cut.Heal()
	}
	cut.RequireRecovery(alpha)
	cut.RequireCalm("beta")
}
