//go:build !race && !msan && !asan

package virtual

import (
	"runtime"
	"strings"
	"sync"
	"syscall"
	"unsafe"

	"github.com/stormwatch/stormwatch/internal/gobuild"
)

// A cluster under load allocates about 25 MB in a minute of virtual time, which is a tenth of a second of real time, and keeps little of
// it. With Go's usual settings the heap stays small: it is collected often, and pages are returned to the system and faulted in again. On a
// virtual machine such a page costs up to ten microseconds. Together this took a third of the time of a run.
const (
	// ballastSize is the size of a block that is kept and never touched, so that it takes address space and no memory. The garbage
	// collector counts it as in use. It therefore waits until the heap has grown by as much again, and does not give this memory back.
	ballastSize = 64 << 20
	// hugeSize is how much of the heap is backed by huge pages. One page fault then maps 2 MB, instead of 512 faults for small pages.
	hugeSize = 256 << 20
)

// prepareHeap makes allocation cheaper by creating a ballast and enabling huge pages. It runs once, outside the bubble, and OnceValue keeps
// the returned ballast alive. It does nothing under the race detector, which touches all allocated memory, or in a replay build, whose
// runtime enables huge pages itself.
var prepareHeap = sync.OnceValue(func() (ballast []byte) {
	if gobuild.IsReplayBuild() {
		return nil
	}
	ballast = allocUntouched(ballastSize)
	huge := allocUntouched(hugeSize)
	_ = syscall.Madvise(huge, syscall.MADV_HUGEPAGE)
	runtime.KeepAlive(huge)
	runtime.GC() // frees the huge block, so the next allocations come from it
	return ballast
})

// allocUntouched allocates a block without writing to it. make may write zeros, and the system would then provide all of its pages.
func allocUntouched(size int) []byte {
	var b strings.Builder
	b.Grow(size)
	b.WriteByte(0) // the string needs a first byte to have an address
	return unsafe.Slice(unsafe.StringData(b.String()), size)
}
