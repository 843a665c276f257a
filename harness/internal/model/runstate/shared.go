package runstate

import (
	"sync/atomic"
)

// OtherClients describes the etcd clients that a user connects to a run's clusters besides the manager, as with "stormwatch lab".
type OtherClients struct {
	// Changed names the first key or lease of a manager that one of these clients has changed. It is nil if there is none.
	Changed atomic.Pointer[string]
}
