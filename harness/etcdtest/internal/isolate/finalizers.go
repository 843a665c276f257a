package isolate

import (
	"runtime"
	"runtime/debug"
	"sync/atomic"
	"weak"
)

// heapLimit is the size from which a child collects its garbage. Few runs reach it.
const heapLimit = 512 << 20

// Finalizers keeps the finalizers and cleanups of a run's objects from running. Go calls them outside the bubble, so one that uses a
// channel or timer of the run would crash the process.
type Finalizers struct {
	release chan struct{}
	canary  atomic.Value // a weak pointer to garbage from the start of the body
}

// garbage has a pointer, so that Go frees it by itself and not in a block with others.
type garbage struct{ _ *int }

// HoldFinalizers occupies the two goroutines that run finalizers and cleanups, and makes collections rare for the rest of the process.
func HoldFinalizers() *Finalizers {
	debug.SetGCPercent(-1)
	debug.SetMemoryLimit(heapLimit)

	f := &Finalizers{release: make(chan struct{})}
	runtime.SetFinalizer(new(garbage), func(*garbage) { <-f.release })
	runtime.AddCleanup(new(garbage), func(release chan struct{}) { <-release }, f.release)
	runtime.GC()
	return f
}

// BeginBody is called before the body makes its first object.
func (f *Finalizers) BeginBody() { f.canary.Store(weak.Make(new(garbage))) }

// Release frees the two goroutines, which a check for leaks would find, unless a collection may have queued objects of the body.
func (f *Finalizers) Release() {
	if canary, began := f.canary.Load().(weak.Pointer[garbage]); !began || canary.Value() != nil {
		close(f.release)
	}
}
