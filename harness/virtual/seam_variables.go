package virtual

import (
	"math"
	"time"
	_ "unsafe" // for linkname

	_ "go.etcd.io/etcd/client/v3"              // which has valCtxCh
	_ "go.etcd.io/etcd/server/v3/storage/mvcc" // which has the others

	"github.com/stormwatch/stormwatch/harness/inprocess"
)

// These are etcd's variables. A virtual world needs different values than embedded clusters do.
var (
	// valCtxCh is the Done channel, which is never closed, of the context of clientv3's watch streams. clientv3 makes it when the package
	// is loaded, outside every bubble. A goroutine that selects on such a channel keeps virtual time from passing, so the first watch would
	// stop it forever. Nil means that the context never ends, too.
	//
	//go:linkname valCtxCh go.etcd.io/etcd/client/v3.valCtxCh
	valCtxCh chan struct{}

	// watchResyncPeriod is how often etcd lets watches catch up. In virtual time it never does: see replaceWatchSync.
	//
	//go:linkname watchResyncPeriod go.etcd.io/etcd/server/v3/storage/mvcc.watchResyncPeriod
	watchResyncPeriod time.Duration

	// maxWatchersPerSync is how many watches one such pass serves. We let it serve all of them.
	//
	//go:linkname maxWatchersPerSync go.etcd.io/etcd/server/v3/storage/mvcc.maxWatchersPerSync
	maxWatchersPerSync int

	// restoreChunkKeys is how many keys a member that starts reads at once. It makes a channel and a map of this size even if it has no
	// key. That took a third of the start of a cluster.
	//
	//go:linkname restoreChunkKeys go.etcd.io/etcd/server/v3/storage/mvcc.restoreChunkKeys
	restoreChunkKeys int
)

// changeVariables gives them the values of a virtual world until restore is called.
func changeVariables() (restore func(), err error) {
	var changes variableChanges
	changeVariable(&changes, "clientv3.valCtxCh", &valCtxCh, nil)
	changeVariable(&changes, "mvcc.watchResyncPeriod", &watchResyncPeriod, math.MaxInt64)
	changeVariable(&changes, "mvcc.maxWatchersPerSync", &maxWatchersPerSync, math.MaxInt)
	changeVariable(&changes, "mvcc.restoreChunkKeys", &restoreChunkKeys, 256)

	if changes.err != nil {
		changes.restore()
		return nil, changes.err
	}
	return changes.restore, nil
}

// variableChanges are changes of etcd's variables that can be undone.
type variableChanges struct {
	undo []func()
	err  error
}

func (c *variableChanges) restore() {
	for _, undo := range c.undo {
		undo()
	}
}

func changeVariable[T comparable](changes *variableChanges, name string, variable *T, value T) {
	var zero T
	before := *variable
	if before == zero { // the linkname matched nothing in etcd
		changes.err = inprocess.Missing("variables", "there is no "+name)
	}

	setVariable(variable, value)
	changes.undo = append(changes.undo, func() { setVariable(variable, before) })
}

// setVariable writes without the race detector. The goroutines of an abandoned bubble have read the variable and then blocked for ever. We
// know that from their stacks, which the detector does not count as synchronization.
//
//go:norace
func setVariable[T any](variable *T, value T) { *variable = value }
