package fault

import (
	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/point"
)

var withholdEvents = defineSwitch("WithholdEvents", "the member's watch events are held back; progress requests are still answered",
	hold, point.WatchEvent)

// WithholdEvents holds back the events of the watches on a member until it is healed. Progress requests are still answered, and the
// responses overtake the events (etcd itself once did this, in issue 15220).
func WithholdEvents(m harness.Referrer) Fault { return withholdEvents.onMember(m) }

var silenceWatch = define("SilenceWatch",
	"of the client's watches on the member, the one whose key sorts last stops getting events; the others keep working",
	func(w *harness.World, on resolvedArgs) (harness.Plan, error) {
		last := ""
		for _, open := range w.Snapshot().WatchesAt(on.member.Cluster().Name(), w.Elapsed()) {
			if open.Member == on.member.Name() {
				last = max(last, open.Key)
			}
		}
		return harness.Plan{
			Switches: switchesAt(on.member, hold, point.WatchEvent.OfKey(last)),
		}, checkRunning(on.member)
	})

// SilenceWatch is [WithholdEvents] for just one of a manager's watches on a member: the watch whose key or prefix sorts last, even if it is
// reopened. The others keep working, even on the same stream (etcd did this to a few watches out of many, in issues 8899 and 17529).
func SilenceWatch(m harness.Referrer) Fault { return silenceWatch.onMember(m) }
