package fault

import (
	"context"

	"github.com/stormwatch/stormwatch/harness"
)

var restart = define("Restart", "the member's process dies and restarts with its data; ends when it is serving",
	func(w *harness.World, on resolvedArgs) (harness.Plan, error) {
		return harness.Plan{
			Scope: downScope(on.member),
			Do: func(ctx context.Context) (func(context.Context) error, error) {
				if err := on.member.Kill(ctx); err != nil {
					return nil, err
				}
				return nil, restartMember(ctx, w, on.member)
			},
		}, checkRunning(on.member)
	})

// Restart kills a member and immediately restarts it with its data. The fault ends when the member is serving again.
//
// It models a crash or SIGKILL, and cuts open streams at once. After SIGTERM, a real member refuses new calls, but serves its open watches
// and lease renewals for up to 7 s.
func Restart(m harness.Referrer) Fault { return restart.onMember(m) }
