package trap

import (
	"github.com/stormwatch/stormwatch/harness/internal/etcd/cluster"
	"github.com/stormwatch/stormwatch/harness/internal/model/trial"
)

// InjectPair injects the two faults of a follow-up trial. The second fault is a trap, and is injected first, because the client may begin
// to recover immediately. That trap ignores all requests until the first fault has hit. c is any cluster of the run.
func InjectPair(c *cluster.Cluster, injectFirst, injectSecond func()) {
	recorder := cluster.Requests(c).Run.Recorder

	recorder.UpdateTrial(func(r *trial.Record) { r.Injecting = trial.Second })
	injectSecond()

	recorder.UpdateTrial(func(r *trial.Record) { r.Injecting = trial.First })
	injectFirst()
}

// isArmed reports whether the trap may hit a request now.
func (t *Trap) isArmed() bool { return t.position != trial.Second || t.trialRecord().Event != "" }
