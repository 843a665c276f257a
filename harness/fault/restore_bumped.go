package fault

import (
	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/internal/etcd/cluster"
)

var restoreBumped = define("RestoreBumped",
	"like Restore, but the revision jumps ahead and is marked as compacted, so watches cannot resume; ends when the members are serving",
	func(w *harness.World, on resolvedArgs) (harness.Plan, error) {
		load, err := cluster.BumpedRestore(on.cluster)
		return restorePlan(w, "RestoreBumped", on.cluster, load), err
	})

// RestoreBumped is [Restore] with etcdutl's --bump-revision and --mark-compacted, as etcd's recovery guide recommends for clusters with
// watchers. Commits since the backup are lost, but the revision jumps ahead. A watch that resumes is cancelled as compacted.
func RestoreBumped(c *harness.Cluster) Fault { return restoreBumped.onCluster(c) }
