package trap

import (
	"context"
	"time"

	"github.com/stormwatch/stormwatch/harness/internal/etcd/cluster"
	"github.com/stormwatch/stormwatch/harness/internal/inject/point"
	"github.com/stormwatch/stormwatch/harness/internal/model/request"
	"github.com/stormwatch/stormwatch/harness/internal/model/runstate"
	"github.com/stormwatch/stormwatch/harness/record"
)

// outage is how long RefuseConnections refuses connections. It is longer than the common dial timeout of 5 s.
const outage = 7 * time.Second

// RefuseConnections makes all members refuse the manager's new connections, until some seconds after its first attempt.
func (t *Trap) RefuseConnections() {
	var enabled []*point.Thrown
	for _, m := range t.Cluster.Members() {
		one, err := t.run().Board.Throw(cluster.Path(m, point.ClientAccept.Of(t.Manager)), point.Decision{Kind: point.Refuse}.Terms())
		if err == nil { // an error means that the run is over
			enabled = append(enabled, one)
		}
	}
	t.background(func(ctx context.Context) {
		for _, one := range enabled {
			defer one.Heal()
		}
		if !t.await(ctx, t.hasDialed) {
			t.recordUntested("%s opened no connection", t.client())
			return
		}
		t.recordHit(request.Kind{}, "etcd was unreachable for %v s", outage.Seconds())
		t.awaitFor(ctx, outage, func() bool { return false })
	})
}

func (t *Trap) hasDialed() bool {
	return runstate.FromRecord(t.run().Recorder.Of(t.Manager), func(r *record.Record) bool {
		log := r.DeliveryLog(t.Cluster.Name())
		return r.Manager == t.Manager && log != nil && len(log.DialedMembers()) > 0
	})
}
