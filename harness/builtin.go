package harness

import (
	"github.com/stormwatch/stormwatch/harness/internal/etcd/cluster"
	"github.com/stormwatch/stormwatch/internal/builtin"
)

func init() {
	builtin.SkipUnlessFailed = func(world any, why string) {
		w := world.(*World)
		w.demands.Skips = append(w.demands.Skips, why)
	}
	builtin.WriteOtherKey = func(c any) { cluster.WriteOtherKey(c.(*Cluster)) }
	builtin.AroundDeletion = func(c any, before, after func()) (func(), bool) {
		return cluster.AroundDeletion(c.(*Cluster), before, after)
	}
}
