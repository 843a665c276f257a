package search

import (
	"runtime"
	"runtime/debug"
	"sync/atomic"
	"weak"
)

// heapLimit is the heap size at which a child process starts to collect garbage. Few runs reach it.
const heapLimit = 512 << 20

// Finalizers keeps the finalizers and cleanups of a run's objects from running. Go calls them outside the bubble, so one that uses a
// channel or timer of the run would crash the process.
type Finalizers struct {
	release chan struct{}
	canary  atomic.Value // a weak pointer to an object from BeginBody; it turns nil at the next collection
}

// garbage is a throwaway object. It contains a pointer, because Go packs tiny objects without pointers into shared blocks, and frees them
// only together.
type garbage struct{ _ *int }

// HoldFinalizers blocks the runtime's two goroutines that run finalizers and cleanups, until Release is called. It also makes garbage
// collections rare for the rest of the process.
func HoldFinalizers() *Finalizers {
	debug.SetGCPercent(-1)
	debug.SetMemoryLimit(heapLimit)

	f := &Finalizers{release: make(chan struct{})}
	runtime.SetFinalizer(new(garbage), func(*garbage) { <-f.release })
	runtime.AddCleanup(new(garbage), func(release chan struct{}) { <-release }, f.release)
	runtime.GC()
	return f
}

// BeginBody must be called before the test's body allocates anything. It lets Release find out whether a collection has happened since.
func (f *Finalizers) BeginBody() { f.canary.Store(weak.Make(new(garbage))) }

// Release unblocks the two goroutines, which a goroutine leak check in the user's TestMain would otherwise report. It leaves them blocked
// if a collection has happened since BeginBody, because finalizers of the body's objects may then be queued.
func (f *Finalizers) Release() {
	if canary, began := f.canary.Load().(weak.Pointer[garbage]); !began || canary.Value() != nil {
		close(f.release)
	}
}
