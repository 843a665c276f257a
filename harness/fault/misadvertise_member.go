package fault

import (
	"context"
	"slices"
	"time"

	"github.com/stormwatch/stormwatch/harness"
)

var misadvertiseMember = define("MisadvertiseMember",
	"the member restarts and advertises a dead address in the member list; its real address still works",
	func(w *harness.World, on resolvedArgs) (harness.Plan, error) {
		// After the heal, wrong reports whether the member list still has the wrong address. known is the time by which a manager must have
		// read the right address from that list.
		wrong, known := func() bool { return false }, time.Duration(0)
		// Each restart is a separate fault, so that its effects are recorded for as long as it lasts.
		restart := func(misadvertised bool) error {
			on.member.Misadvertise(misadvertised)
			if !on.member.Status().Up {
				starts := on.member.Starts()
				wrong = func() bool {
					return on.member.Starts() == starts && slices.Contains(on.member.Cluster().Members(), on.member)
				}
				return nil // the member is down, so the change takes effect at its next start
			}
			_, err := w.Begin(step{Restart(on.member), "MisadvertiseMember"})
			return err
		}
		return harness.Plan{
			Scope: memberScope(0, on.member),
			Do: func(context.Context) (func(context.Context) error, error) {
				return func(context.Context) error {
					known = w.Elapsed() + w.Bounds().Discovered()
					return restart(false)
				}, restart(true)
			},
			Lingers: func() bool {
				if wrong() {
					known = w.Elapsed() + w.Bounds().Discovered()
				}
				return w.Elapsed() < known
			},
		}, checkRunning(on.member)
	})

// MisadvertiseMember restarts a member with a dead advertised client URL, which then appears in the member list. The member still serves at
// its old address. Healing restarts it with the right URL. If the member does not serve then, because it is down or still starting, the
// list stays wrong until its next start.
func MisadvertiseMember(m harness.Referrer) Fault { return misadvertiseMember.onMember(m) }
