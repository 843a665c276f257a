package fault

import (
	"context"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/internal/managers"
	"github.com/stormwatch/stormwatch/harness/record"
)

var killAfterWrite = define("KillAfterWrite",
	"a Kubernetes controller is killed between two writes of a reconcile; healing restarts it",
	func(w *harness.World, on resolvedArgs) (harness.Plan, error) {
		process, err := w.Process(on.manager)
		return harness.Plan{
			Scope: record.Scope{Manager: on.manager},
			Do: func(ctx context.Context) (func(context.Context) error, error) {
				return managers.KillAfterWrite(ctx, process, on.position)
			},
		}, err
	})

// KillAfterWrite waits until a controller makes the write at a position of a reconcile, and kills it before it can make another. Positions
// count from 1, see [record.Deed.Step]. Healing restarts it. It needs [harness.Exec.Kubernetes].
func KillAfterWrite(manager, position int) Fault {
	return Fault{killAfterWrite, arguments{manager: manager, position: position}}
}
