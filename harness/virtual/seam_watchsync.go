package virtual

import (
	"errors"
	"reflect"
	"runtime"
	"sync"
	"time"
	"unsafe"

	"go.etcd.io/etcd/server/v3/storage/mvcc"

	"github.com/stormwatch/stormwatch/harness/internal/etcd/members"
)

const (
	watchSyncInterval = 100 * time.Millisecond // as in etcd
	watchSyncDuration = time.Millisecond       // about as long as a pass takes in real time
)

// syncWatchers makes one pass over the watches of a store that are behind, and returns how many still are.
//
//go:linkname syncWatchers go.etcd.io/etcd/server/v3/storage/mvcc.(*watchableStore).syncWatchers
func syncWatchers(store unsafe.Pointer) int

// checkSyncWatchers returns an error if etcd's method has parameters besides its receiver. The linker compares no signatures, so a call
// would pass garbage. A change of the results alone goes unnoticed.
func checkSyncWatchers(method any) error {
	const receiverSize = int32(unsafe.Sizeof(uintptr(0)))
	if argumentSize(func(unsafe.Pointer) int { return 0 }) != receiverSize {
		return nil // this Go version or platform lays out arguments differently, so the check cannot work
	}

	if argumentSize(method) != receiverSize {
		return members.MissingSeam("watch sync", "the signature of mvcc.watchableStore.syncWatchers is not func() int")
	}
	return nil
}

// argumentSize returns the bytes of stack that a function was compiled to expect for its arguments.
func argumentSize(function any) int32 {
	type header struct{ _, _, args int32 } // the first fields of runtime._func
	entry := reflect.ValueOf(function).Pointer()
	return (*header)(unsafe.Pointer(runtime.FuncForPC(entry))).args
}

// replaceWatchSync runs the loop that lets watches catch up, until the store is closed.
//
// A pass sends each watch at most 1,000 revisions. When it leaves fewer watches behind than before, etcd's own loop waits for as long as
// the pass took, with Ticker.Reset. That panics if the pass took no time (etcd #22296), as it always does in virtual time.
func replaceWatchSync(store mvcc.WatchableKV) error {
	stop, stopErr := members.PrivateField[chan struct{}]("watch sync", store, "stopc")
	running, runningErr := members.PrivateField[sync.WaitGroup]("watch sync", store, "wg")
	if err := errors.Join(stopErr, runningErr); err != nil {
		return err
	}

	running.Go(func() {
		ticker := time.NewTicker(watchSyncInterval)
		defer ticker.Stop()

		for before := 0; ; {
			select {
			case <-ticker.C:
			case <-*stop:
				return
			}

			behind := syncWatchers(reflect.ValueOf(store).UnsafePointer())
			if behind > 0 && behind < before {
				ticker.Reset(watchSyncDuration)
			} else {
				ticker.Reset(watchSyncInterval)
			}
			before = behind
		}
	})
	return nil
}
