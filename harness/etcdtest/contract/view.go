package contract

import (
	"maps"
	"slices"
	"sync"
)

// View collects what a cache publishes. Use it with [TestCache] if your cache has callbacks or a stream of changes, but no method that
// returns its content. The adapter creates a View, updates it at each change, and returns its method Values. The zero value is an empty
// View, and it is safe for concurrent use.
type View struct {
	mu     sync.Mutex
	values map[string]string
}

// Put sets the value of a key.
func (v *View) Put(key, value string) {
	v.mu.Lock()
	defer v.mu.Unlock()
	if v.values == nil {
		v.values = map[string]string{}
	}
	v.values[key] = value
}

// Delete removes a key.
func (v *View) Delete(key string) {
	v.mu.Lock()
	defer v.mu.Unlock()
	delete(v.values, key)
}

// Replace discards the view's content, and stores the given values, each with itself as its key.
func (v *View) Replace(values ...string) {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.values = map[string]string{}
	for _, value := range values {
		v.values[value] = value
	}
}

// Values returns the current values, in any order.
func (v *View) Values() []string {
	v.mu.Lock()
	defer v.mu.Unlock()
	return slices.Collect(maps.Values(v.values))
}
