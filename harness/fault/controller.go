package fault

import (
	"context"
	"time"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/internal/kubernetes/controller"
	"github.com/stormwatch/stormwatch/harness/internal/kubernetes/objects"
	"github.com/stormwatch/stormwatch/harness/record"
)

// These faults are for a Kubernetes controller. They delete a parent, which is an object that the controller reconciles, or delay the
// controller's cache.
var (
	deleteParent = define("DeleteParent", "the oldest object that a Kubernetes controller has worked for is deleted",
		func(w *harness.World, on resolvedArgs) (harness.Plan, error) {
			process, err := w.Process(defaultManager)
			return harness.Plan{Do: func(ctx context.Context) (func(context.Context) error, error) {
				return nil, controller.DeleteParent(ctx, process)
			}}, err
		})
	deleteAfterWrite = define("DeleteAfterWrite", "an object is deleted right after a Kubernetes controller has made a write for it",
		func(w *harness.World, on resolvedArgs) (harness.Plan, error) {
			return writePlan(w, on, controller.DeleteAfterWrite)
		})
	delayCache = define("DelayCache", "the watch events of one resource reach a Kubernetes controller late, while its writes go through",
		func(w *harness.World, on resolvedArgs) (harness.Plan, error) {
			return controllerPlan(w, on, func(ctx context.Context, p *harness.ManagerProcess) (func(context.Context) error, error) {
				return controller.DelayCache(ctx, p, on.target, on.delay)
			})
		})
)

// DeleteParent deletes the oldest object that a Kubernetes controller has reconciled. It needs [harness.Exec.Kubernetes].
func DeleteParent(c *harness.Cluster) Fault { return deleteParent.onCluster(c) }

// DeleteAfterWrite waits until a controller makes a write of the given kind, such as "create:pods". Before the controller gets the
// response, the fault deletes the object that the controller was reconciling. It needs [harness.Exec.Kubernetes].
func DeleteAfterWrite(manager int, kind string) Fault {
	return Fault{deleteAfterWrite, arguments{manager: manager, target: kind}}
}

// DelayCache delays a controller's watch events of a resource, such as "pods". It lasts at least until the first event has been held up.
// It needs [harness.Exec.Kubernetes].
func DelayCache(manager int, resource string, delay time.Duration) Fault {
	return Fault{delayCache, arguments{manager: manager, target: resource, delay: delay}}
}

// controllerPlan returns the plan of a fault that calls do on the process of one replica of a controller.
func controllerPlan(
	w *harness.World, on resolvedArgs, do func(context.Context, *harness.ManagerProcess) (func(context.Context) error, error),
) (harness.Plan, error) {
	process, err := w.Process(on.manager)
	return harness.Plan{
		Scope: record.Scope{Manager: on.manager},
		Do:    func(ctx context.Context) (func(context.Context) error, error) { return do(ctx, process) },
	}, err
}

// writeFault injects a fault into a controller's next write of the given kind, and blocks until that write has happened.
type writeFault func(context.Context, *harness.ManagerProcess, objects.WriteKind) error

// writePlan returns the plan of a fault that hits one write of a controller, and needs no healing.
func writePlan(w *harness.World, on resolvedArgs, hit writeFault) (harness.Plan, error) {
	return controllerPlan(w, on, func(ctx context.Context, p *harness.ManagerProcess) (func(context.Context) error, error) {
		return nil, hit(ctx, p, on.write)
	})
}

// resolveTarget sets on.write from the target of a fault on a controller. It first replaces the target "untried" with a kind of write, or a
// resource, that this fault has not hit yet.
func resolveTarget(w *harness.World, fault string, on *resolvedArgs) error {
	if on.target == objects.Untried {
		process, err := w.Process(on.manager)
		if err != nil {
			return err
		}
		if on.target, err = controller.UntriedTarget(process, fault); err != nil {
			return err
		}
	}
	on.write, _ = objects.ParseWriteKind(on.target) // Parse fails if the target is a resource, and then write is not used
	return nil
}
