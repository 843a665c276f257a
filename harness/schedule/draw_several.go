package schedule

import (
	"fmt"
	"slices"
	"time"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/internal/model/faultkind"
)

// Every severalInterval-th seed begins with a stale member in one of several clusters. This is not an ordinary weighted incident, because
// few random schedules have the clusters that it needs, and a new weight would change the schedule of every seed.
const severalInterval = 5

// beginsWithSeveralClusters is true for every fifth seed, none of which is a trial.
func beginsWithSeveralClusters(seed uint64) bool { return seed%severalInterval == 2 }

// These flags describe the circumstances in which a member goes stale: another cluster is down, or a reload has changed or added the
// member's cluster. They are read from a counter, so 40 consecutive seeds cover every combination.
const (
	otherIsDown = 1 << iota
	wasChanged
	wasAdded
)

// drawStaleAmongSeveral makes the watched member of one cluster go stale, in circumstances that only a manager of several clusters meets.
// It draws nothing for a program with a single cluster.
func (d *drawer) drawStaleAmongSeveral() {
	if len(d.space.FixedClusters) == 1 {
		return
	}
	t := d.space.timing()
	d.limit = d.at + 2*t.LeaseTTL
	cluster, others := d.drawStaleCluster()
	circumstances := d.seed / severalInterval
	canReload := len(d.space.FixedClusters) == 0

	if canReload && circumstances&wasAdded != 0 {
		kept := others
		// Sometimes the reload adds the other clusters instead, because a reload can also break a cluster that it does not change.
		if d.chance(30) {
			kept = []string{cluster}
		}
		d.add(d.at, 0, Apply{Names: kept})
		d.at += d.gap()
		d.reloadAndSettle()
	}
	if canReload && circumstances&wasChanged != 0 {
		d.inject(d.at, 0, "AddMember", cluster, "")
		d.at += d.lengthOf(spanRecovery)
		d.reloadAndSettle()
	}

	length := d.lengthOf(spanQuarantine)
	if circumstances&otherIsDown != 0 {
		notice := d.lengthOf(spanKeepAlive)
		d.takeDown(pick(d, others), notice+length)
		d.at += notice
	}

	// Most of these faults leave the member connected and responsive, so the manager must detect the staleness itself.
	name := pick(d, []string{"HangDisk", "HangDisk", "HangDisk", "HangDisk", "WithholdEvents", "WithholdEvents", "Freeze", "Isolate"})
	if !d.space.hasFault(name) {
		name = "HangDisk"
	}
	d.inject(d.at, length, name, cluster, harness.RoleWatched)
	d.at += length + d.lengthOf(spanRecovery)
}

// drawStaleCluster draws the cluster whose member goes stale, usually the last. It makes sure that there is another cluster, and that this
// one has members to fail over to.
func (d *drawer) drawStaleCluster() (cluster string, others []string) {
	if len(d.s.Clusters) == 1 {
		d.s.Clusters = append(d.s.Clusters, harness.Spec{Name: clusterNames[1], Members: 1})
	}

	i := len(d.s.Clusters) - 1
	if d.chance(40) {
		i = d.IntN(len(d.s.Clusters))
	}
	spec := &d.s.Clusters[i]
	spec.Members = max(spec.Members, 3)

	return spec.Name, slices.Delete(d.names(), i, i+1)
}

// reloadAndSettle gives the manager all clusters, and time to attach to them.
func (d *drawer) reloadAndSettle() {
	d.add(d.at, 0, Apply{Names: d.shuffled()})
	d.at += d.lengthOf(spanRecovery)
}

// takeDown makes every member of a cluster unavailable.
func (d *drawer) takeDown(cluster string, length time.Duration) {
	name := pick(d, []string{"Kill", "Freeze", "Blackhole", "Reset"})
	if faultkind.Of(name).QuorumLoss != faultkind.NoMember {
		d.keepQuorum = false
	}
	for i := range d.size(cluster) {
		d.inject(d.at, length, name, cluster, fmt.Sprintf("m%d", i+1))
	}
}
