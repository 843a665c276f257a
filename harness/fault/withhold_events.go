package fault

import (
	"slices"
	"time"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/internal/etcd/cluster"
	"github.com/stormwatch/stormwatch/harness/internal/inject/point"
	"github.com/stormwatch/stormwatch/harness/record"
)

var withholdEvents = defineSwitch("WithholdEvents", "the member's watch events are held back; progress requests are still answered",
	hold, point.WatchEvent)

// WithholdEvents holds back the events of the watches on a member until it is healed. Progress requests are still answered, and the
// responses overtake the events (etcd itself once did this, in issue 15220).
func WithholdEvents(m harness.Referrer) Fault { return withholdEvents.onMember(m) }

var silenceWatch = define("SilenceWatch",
	"of the client's watches on the member, the one whose key sorts last stops getting events; the others keep working",
	func(w *harness.World, on resolvedArgs) (harness.Plan, error) {
		return harness.Plan{
			Switches: switchesAt(on.member, hold, point.WatchEvent.OfKey(lastWatchedKey(w, on.member))),
		}, checkRunning(on.member)
	})

// lastWatchedKey returns the key that sorts last among the manager's open watches on a member. It may have none there, for example because
// another fault has just cut its connection. The result then comes from the watches in the cluster that are open, or were closed last.
func lastWatchedKey(w *harness.World, m *cluster.Member) (last string) {
	rec, cluster := w.Snapshot(), m.Cluster().Name()
	watches := slices.DeleteFunc(rec.WatchesAt(cluster, w.Elapsed()), func(one record.Watch) bool { return one.Member != m.Name() })
	if len(watches) == 0 {
		watches = latestWatches(rec, cluster)
	}
	for _, one := range watches {
		last = max(last, one.Key)
	}
	return last
}

// latestWatches returns the open watches in a cluster. If there are none, it returns those that were closed last.
func latestWatches(rec *record.Record, cluster string) []record.Watch {
	watches := slices.DeleteFunc(slices.Clone(rec.Watches), func(one record.Watch) bool { return one.Cluster != cluster })
	var latest time.Duration
	for _, one := range watches {
		latest = max(latest, rec.Ended(one.Closed))
	}
	return slices.DeleteFunc(watches, func(one record.Watch) bool { return rec.Ended(one.Closed) < latest })
}

// SilenceWatch is [WithholdEvents] for just one of a manager's watches on a member: the watch whose key or prefix sorts last, even if it is
// reopened. The others keep working, even on the same stream (etcd did this to a few watches out of many, in issues 8899 and 17529).
func SilenceWatch(m harness.Referrer) Fault { return silenceWatch.onMember(m) }
