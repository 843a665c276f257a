package goroutine

import (
	"os"
	"os/signal"
	"sync"
	"sync/atomic"
	"syscall"
)

// signalReceivers counts the goroutines of os/signal that wait in a system call forever. othersAreInSystemCalls ignores that many.
var signalReceivers atomic.Uint64

// PrepareSignals makes os/signal start its goroutines, which it does at the first Notify. If that happened inside a synctest bubble, the
// process would crash. The caller must be outside any bubble.
var PrepareSignals = sync.OnceFunc(func() {
	ignored := make(chan os.Signal, 1)
	signal.Notify(ignored, syscall.SIGALRM) // Go ignores SIGALRM anyway, so this has no other effect
	signal.Stop(ignored)
	signalReceivers.Store(1)
})
