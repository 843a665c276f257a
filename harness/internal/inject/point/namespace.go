package point

import (
	"strconv"
	"sync"
)

// namespace numbers the boards of a process, so that concurrent runs never share a failpoint. The first open board has plain paths, such as
// stormwatch/alpha/m1/wal-save, which a user can put into GO_FAILPOINTS. A second board has stormwatch/2/alpha/m1/wal-save, and so on.
// Cluster names begin with a letter, so no path is ambiguous.
type namespace int

const root = "stormwatch/"

// namespaces are the namespaces in use. They are global because failpoint's registry is.
var namespaces = struct {
	mu    sync.Mutex
	taken map[namespace]bool
}{taken: map[namespace]bool{}}

// acquireNamespace reserves the first free namespace.
func acquireNamespace() namespace {
	namespaces.mu.Lock()
	defer namespaces.mu.Unlock()
	n := namespace(1)
	for namespaces.taken[n] {
		n++
	}
	namespaces.taken[n] = true
	return n
}

// release makes the namespace free again.
func (n namespace) release() {
	namespaces.mu.Lock()
	defer namespaces.mu.Unlock()
	delete(namespaces.taken, n)
}

// prefix returns what the namespace's paths begin with.
func (n namespace) prefix() string {
	if n <= 1 {
		return root
	}
	return root + strconv.Itoa(int(n)) + "/"
}
