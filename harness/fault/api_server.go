package fault

import (
	"context"
	"time"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/internal/kubernetes/controller"
	"github.com/stormwatch/stormwatch/harness/record"
)

var (
	hangAPIServer = defineManagerFault("HangAPIServer",
		"a Kubernetes controller's API server freezes while the others keep serving; healing resumes it",
		0, (*harness.ManagerProcess).HangAPIServer)
	killAPIServer = defineManagerFault("KillAPIServer",
		"a Kubernetes controller's API server is killed while the others keep serving; healing restarts it",
		0, (*harness.ManagerProcess).KillAPIServer)
)

// HangAPIServer freezes the API server of a controller (numbered from 1). It needs [harness.Exec.Kubernetes].
func HangAPIServer(manager int) Fault { return Fault{hangAPIServer, arguments{manager: manager}} }

// KillAPIServer kills a controller's API server. Healing restarts it.
//
// When the fault is healed, a new process starts. An earlier [HangAPIServer] does not affect that process.
func KillAPIServer(manager int) Fault { return Fault{killAPIServer, arguments{manager: manager}} }

var halfOpenAPIServer = define("HalfOpenAPIServer",
	"a Kubernetes controller's open connections to its API server go silent for good; new ones work",
	func(w *harness.World, on resolvedArgs) (harness.Plan, error) {
		process, err := w.Process(on.manager)
		if err != nil {
			return harness.Plan{}, err
		}
		link, err := controller.APILink(process)
		return harness.Plan{
			Scope: record.Scope{Manager: on.manager, Strands: true},
			// The bound is a minute because client-go needs 45 s. It pings after 30 s of silence, and waits 15 s for the answer.
			Bound:   record.FailoverBound{Name: "dead connection", Recovery: time.Minute},
			Lingers: func() bool { return link.Stranded() > 0 },
			Do: func(context.Context) (func(context.Context) error, error) {
				link.Strand()
				return nil, nil
			},
		}, err
	})

// HalfOpenAPIServer is [HalfOpen] for the connections from a Kubernetes controller to its API server. The controller has a minute to reopen
// its watches.
func HalfOpenAPIServer(manager int) Fault {
	return Fault{halfOpenAPIServer, arguments{manager: manager}}
}
