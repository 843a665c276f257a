package fault

import (
	"context"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/internal/inject/point"
)

var reset = define("Reset", "the member's client connections are cut with a TCP reset, and so is each new one",
	func(w *harness.World, on resolvedArgs) (harness.Plan, error) {
		return harness.Plan{
			Switches: switchesAt(on.member, point.Decision{Kind: point.Reset}, point.ClientAccept, point.ClientRead, point.ClientWrite),
			// The failpoints act only when data is sent, so idle connections have to be cut here.
			Do: func(context.Context) (func(context.Context) error, error) {
				on.member.CutClients()
				return nil, nil
			},
		}, checkRunning(on.member)
	})

// Reset cuts a member's client connections with a TCP reset, and each new connection too until it is healed.
func Reset(m harness.Referrer) Fault { return reset.onMember(m) }
