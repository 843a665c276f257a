package scenarios

import (
	"fmt"
	"time"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/fault"
)

// disk returns the scenarios with hung and slow disks.
func disk() []harness.Scenario {
	return []harness.Scenario{
		{
			Name:     "hung-leader-disk",
			Summary:  "The leader's disk hangs while it serves the watch. A new leader is elected, and the old one does not notice.",
			Incident: "tikv/pd #10671, #11106: 48 minutes on a stalled leader; tidb #69048: the checkpoint was stuck for 18 minutes",
			Body:     hungLeaderDisk,
		},
		{
			Name:     "hung-leader-falls-silent",
			Summary:  "The watched leader's disk hangs, and it answers no progress request either. An idle timeout can notice that.",
			Incident: "tidb #69047: its idle timeout fires only if the hung leader sends no progress",
			Watches:  true,
			Body:     hungLeaderFallsSilent,
		},
		{
			Name:     "hung-leader-is-all-it-reaches",
			Summary:  "The client can reach only the leader, whose disk hangs. It cannot get updates, and must report that.",
			Incident: "kubernetes #97294: an apiserver that knows only its local etcd cannot tell whether it is quiet or broken",
			Body:     onlyLeaderReachable(fault.HangDisk),
		},
		{
			Name:     "hung-then-moved-to-another-hung",
			Summary:  "The watched member's disk hangs and recovers. This repeats wherever the watch moves, once per member.",
			Incident: "the opposite of tidb #69048: a client that never returns to a failed member runs out of members",
			Body:     hangEachWatchedMember,
		},
		{
			Name:     "slow-leader-disk",
			Summary:  "The leader's disk is slow, but it stays leader. The client must not flap.",
			Incident: "tikv/pd #7730, #6403: a member judged by its connection, not by its progress",
			Body:     slowLeaderDisk,
		},
		{
			Name:     "slow-leader-deposed",
			Summary:  "The leader's disk is so slow that it loses the leadership. It keeps serving the watch, seconds late.",
			Incident: "tidb #69047: I/O delay on the PD leader cost it the leadership, and the watch stayed there",
			Body:     func(w *harness.World) { slowLeaderDeposed(w, 3*w.Timing().Election) },
		},
		{
			Name:     "hung-leader-disk-heals",
			Summary:  "The leader's disk hangs for a few seconds and recovers. The old leader returns as a follower with older data.",
			Incident: "tikv/pd #10746: PD leader and etcd leader on different members until the disk came back",
			Body:     hungLeaderDiskHeals,
		},
		{
			Name:     "hung-follower-disk",
			Summary:  "A follower's disk hangs while it serves the watch. The leader keeps working.",
			Incident: "etcd #13527: a member keeps answering after losing its storage",
			Body:     singleFault(harness.RoleFollower, fault.HangDisk),
		},
		{
			Name:     "dead-leader-disk",
			Summary:  "A write to the leader's disk fails, and etcd exits.",
			Incident: "etcd #13527: the leader's host lost its storage",
			Body:     singleFault(harness.RoleLeader, fault.FailDisk),
		},
		{
			Name:     "slow-apply",
			Summary:  "The leader serves the watch and applies entries slowly. Its events are late, but it stays leader.",
			Incident: "tikv/pd #7499: a member judged by its connection, not by its progress",
			Body:     slowApply,
		},
		{
			Name:     "hung-apply",
			Summary:  "The watched follower stops applying entries, but still takes part in raft.",
			Incident: "etcd #17529: a member is up to date in raft, but its watches are stale",
			Body:     singleFault(harness.RoleFollower, fault.HangApply),
		},
		{
			Name: "hung-apply-of-the-others",
			Summary: "Both followers stop applying entries, then the watched leader freezes. " +
				"The members that still answer have older data.",
			Incident: "kubernetes #59848: a client that switches servers and reads local data goes back in time",
			Body:     hungFollowerApply,
		},
		{
			Name:     "defragment-under-watch",
			Summary:  "The watched member is defragmented, which blocks its events, reads and lease renewals.",
			Incident: "gardener/etcd-backup-restore #1061: a defragmentation stalled etcd, and controllers lost their leases",
			Body:     defragmentUnderWatch,
		},
		{
			Name:     "no-space-alarm",
			Summary:  "The cluster runs out of space. It rejects writes, but still serves watches.",
			Incident: "kubernetes #97294: an apiserver that cannot tell a quiet etcd from a broken one",
			Body:     noSpaceAlarm,
		},
		{
			Name:     "hung-disk-and-restart-of-the-other",
			Summary:  "The leader's disk hangs, and a follower restarts before a new leader is elected.",
			Incident: "tikv/pd #10671: the operator restarted members one after another while the disk hung",
			Body:     hungDiskAndRestart,
		},
	}
}

func hungLeaderDisk(w *harness.World) {
	alpha := w.Cluster("alpha")
	leader := alpha.Leader()
	w.StartManager(harness.WatchOn(leader))

	hang := w.Inject(fault.HangDisk(leader))
	hang.RequireRecovery(alpha)
	hang.RequireCalm("beta")

	hang.Heal()
	w.RequireFresh(alpha)
}

func hungLeaderFallsSilent(w *harness.World) {
	alpha := w.Cluster("alpha")
	leader := alpha.Leader()
	w.StartManager(harness.WatchOn(leader))

	hang := w.Inject(fault.HangDisk(leader))
	drop := w.Inject(fault.DropProgress(leader))
	hang.RequireRecovery(alpha)
	hang.RequireCalm("beta")

	drop.Heal()
	hang.Heal()
	w.RequireFresh(alpha)
}

func slowLeaderDisk(w *harness.World) {
	alpha := w.Cluster("alpha")
	leader := alpha.Leader()
	w.StartManager(harness.WatchOn(leader))

	slow := w.Inject(fault.SlowDisk(leader, w.Timing().Heartbeat))
	slow.RequireRecovery(alpha)
	w.Sleep(w.Bounds().Election())
	slow.RequireSteady(alpha)
	slow.RequireCalm("alpha", "beta")

	slow.Heal()
	w.RequireFresh(alpha)
}

func slowLeaderDeposed(w *harness.World, delay time.Duration) {
	alpha := w.Cluster("alpha")
	leader := alpha.Leader()
	w.StartManager(harness.WatchOn(leader))

	slow := w.Inject(fault.SlowDisk(leader, delay))
	w.Sleep(w.Timing().Load + w.Bounds().Election()) // the leader misses its heartbeats only once it has a write to save
	slow.RequireRecovery(alpha)
	slow.RequireCalm("beta")
	if alpha.Leader() == leader {
		w.Abort(fmt.Errorf("%s is still the leader, although each write to its disk takes %v", leader, delay))
	}

	slow.Heal()
	w.RequireFresh(alpha)
}

func hangEachWatchedMember(w *harness.World) {
	alpha := w.Cluster("alpha")
	w.StartManager(harness.WatchOn(alpha.Leader()))

	for range alpha.Members() {
		hang := w.Inject(fault.HangDisk(alpha.Member(harness.RoleWatched)))
		hang.RequireRecovery(alpha)
		hang.RequireCalm("beta")

		hang.Heal()
		w.RequireFresh(alpha)
	}
}

func hungLeaderDiskHeals(w *harness.World) {
	alpha := w.Cluster("alpha")
	leader := alpha.Leader()
	w.StartManager(harness.WatchOn(leader))

	hang := w.Inject(fault.HangDisk(leader))
	w.Sleep(w.Bounds().Election())
	hang.Heal()
	hang.RequireRecovery(alpha)
	hang.RequireCalm("beta")
}

func slowApply(w *harness.World) {
	alpha := w.Cluster("alpha")
	leader := alpha.Leader()
	w.StartManager(harness.WatchOn(leader))

	slow := w.Inject(fault.SlowApply(leader, w.Timing().Heartbeat))
	slow.RequireRecovery(alpha)
	slow.RequireSteady(alpha)
	slow.RequireCalm("beta")

	slow.Heal()
	w.RequireFresh(alpha)
}

func hungFollowerApply(w *harness.World) {
	alpha := w.Cluster("alpha")
	leader, others := alpha.Leader(), alpha.Followers()
	w.StartManager(harness.WatchOn(leader))

	first, second := w.Inject(fault.HangApply(others[0])), w.Inject(fault.HangApply(others[1]))
	w.Sleep(waitBounds(w).FaultEstimate())
	freeze := w.Inject(fault.Freeze(leader))
	w.Sleep(2 * waitBounds(w).FaultEstimate())
	freeze.RequireCalm("beta")

	first.Heal()
	second.Heal()
	freeze.Heal()
	w.RequireFresh(alpha)
}

func defragmentUnderWatch(w *harness.World) {
	alpha := w.Cluster("alpha")
	leader := alpha.Leader()
	w.StartManager(harness.WatchOn(leader))

	defragment := w.Inject(fault.Defragment(leader, 2*w.Timing().Election))
	defragment.RequireRecovery(alpha)
	defragment.RequireCalm("beta")
}

func noSpaceAlarm(w *harness.World) {
	alpha := w.Cluster("alpha")
	w.StartManager(harness.WatchOn(alpha.Leader()))

	alarm := w.Inject(fault.Alarm(alpha))
	sleepOutage(w, w.Timing().LeaseTTL+w.Timing().Refresh)
	alarm.RequireCalm("beta")

	alarm.Heal()
	w.RequireFresh(alpha)
}

func hungDiskAndRestart(w *harness.World) {
	alpha := w.Cluster("alpha")
	leader, other := alpha.Leader(), alpha.Followers()[0]
	w.StartManager(harness.WatchOn(leader))

	hang := w.Inject(fault.HangDisk(leader))
	restart := w.Inject(fault.Restart(other))
	restart.RequireRecovery(alpha)
	restart.RequireCalm("beta")

	hang.Heal()
	w.RequireFresh(alpha)
}
