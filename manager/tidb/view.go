package tidb

import "github.com/stormwatch/stormwatch/manager"

// View is the known state of TiDB in one cluster at one instant. Its maps are shared between callers: they never change, and callers must
// not change them.
type View struct {
	// Backends are the TiDB servers that have both an info key and a ttl key, by address. Servers in keyspaces are included if
	// Config.Keyspaces is set.
	Backends map[string]Backend
	// Checkpoints are the global checkpoints of log backup tasks, by task. A checkpoint decreases if a lower value is written.
	Checkpoints map[string]uint64
	// Revision is the revision of the cluster up to which the view is known to be complete: the lowest among its watches. It never
	// decreases, unless the cluster is restored from a backup. Zero until the cluster has answered.
	Revision int64
	// Healthy is true while all its watches are healthy; see manager.View.
	Healthy bool
	// Endpoint is the member that the topology's watch is attached to; empty while it is not attached.
	Endpoint string
	// Err is the most recent error. It remains set after recovery, until another error replaces it.
	Err error
	// Pending is the changed target that has not taken over yet; see manager.View.
	Pending *manager.PendingTarget
	// RegistrationErr is why the registration is failing; see manager.View.
	RegistrationErr error
}

// Backend is a TiDB server as it announced itself.
type Backend struct {
	// Address is the host:port that clients connect to. It is taken from the server's key.
	Address string `json:"-"`
	// Keyspace is the keyspace that the server serves; empty if none.
	Keyspace string `json:"-"`
	// Cluster and Stale are set by [Manager.Topology] only. Cluster is the name of the server's cluster. Stale is true if that cluster
	// cannot be watched at present, so this is only the server's last known state.
	Cluster string `json:"-"`
	Stale   bool   `json:"-"`

	Version        string            `json:"version"`
	GitHash        string            `json:"git_hash"`
	IP             string            `json:"ip"`
	StatusPort     uint              `json:"status_port"`
	DeployPath     string            `json:"deploy_path"`
	StartTimestamp int64             `json:"start_timestamp"`
	Labels         map[string]string `json:"labels"`
}
