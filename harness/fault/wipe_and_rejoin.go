package fault

import (
	"context"
	"errors"
	"fmt"

	"github.com/stormwatch/stormwatch/harness"
)

var wipeAndRejoin = define("WipeAndRejoin",
	"the member loses its disk: it is removed, then rejoins under the same name with no data; ends when it is serving",
	func(w *harness.World, on resolvedArgs) (harness.Plan, error) {
		return harness.Plan{
			Scope: downScope(on.member),
			Do: func(ctx context.Context) (func(context.Context) error, error) {
				err := startAndWait(ctx, w, on.member, 2*membershipTimeout(w), on.member.Wipe)
				if err != nil && !errors.Is(err, context.Canceled) {
					w.Abort(fmt.Errorf("cannot tell whether %s belongs to its cluster: %w", on.member, err))
				}
				return nil, err
			},
		}, checkRemovable(w, on.member)
	})

// WipeAndRejoin replaces a member that has lost its disk: the member is removed from its cluster and stopped, its data is deleted, and it
// is added again under its name and addresses. It gets a new id, and receives its data from the others. The fault ends when it serves.
//
// It starts the member even if the member was killed, which ends a [Kill] of that member.
func WipeAndRejoin(m harness.Referrer) Fault { return wipeAndRejoin.onMember(m) }
