package goroutine

import (
	"os"
	"os/signal"
	"sync"
	"sync/atomic"
	"syscall"
)

// signalReceivers counts the goroutines that are known to stay in a system call for signals.
var signalReceivers atomic.Uint64

// PrepareSignals makes package signal start its goroutines, which it does at the first Notify. If that were in a bubble, the process would
// crash. The caller must be outside any bubble.
var PrepareSignals = sync.OnceFunc(func() {
	ignored := make(chan os.Signal, 1)
	signal.Notify(ignored, syscall.SIGALRM) // which Go ignores anyway
	signal.Stop(ignored)
	signalReceivers.Store(1)
})
