package fault

import (
	"time"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/internal/inject/point"
)

var slowLink = define("SlowLink",
	"all of the member's peer and client traffic is delayed by a varying amount",
	func(w *harness.World, on resolvedArgs) (harness.Plan, error) {
		slow := point.Decision{Kind: point.Delay, Delay: on.delay, Jitter: on.jitter}
		switches := switchesAt(on.member, slow, point.ClientRead, point.ClientWrite)
		for _, p := range peers(on.member) {
			switches = append(switches, peerSwitches(on.member, p, slow)...)
			switches = append(switches, peerSwitches(p, on.member, slow)...)
		}
		return harness.Plan{Switches: switches}, checkRunning(on.member)
	})

// SlowLink delays all of a member's peer and client traffic, in each direction, by delay plus a random time of up to jitter, drawn each
// time. Order is preserved.
func SlowLink(m harness.Referrer, delay, jitter time.Duration) Fault {
	return Fault{slowLink, arguments{member: m.Ref(), delay: delay, jitter: jitter}}
}
