package inprocess

import (
	"errors"
	"fmt"
	"runtime"
	"sync"
	"sync/atomic"
	"time"

	serverstorage "go.etcd.io/etcd/server/v3/storage"
	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"
)

// Death notices when an etcd server exits. If its disk is full or its data is broken, etcd logs at level fatal or panic, which would end
// the process. Here it ends the server only. The zero value is not usable; see [NewDeath].
type Death struct {
	report func(cause error)
	once   sync.Once
	cause  atomic.Pointer[error]
	done   chan struct{}
	// released is closed when the server that died has stopped applying entries, so that its raft loop may continue and end.
	released chan struct{}
}

// NewDeath makes a Death for a server that is about to start. If the server dies, report is called once, by the goroutine of etcd that
// failed. report must not block, and must cut the server off from its peers and clients.
func NewDeath(report func(cause error)) *Death {
	return &Death{report: report, done: make(chan struct{}), released: make(chan struct{})}
}

// Cause returns why the server died, nil while it has not.
func (d *Death) Cause() error {
	if cause := d.cause.Load(); cause != nil {
		return *cause
	}
	return nil
}

// Done is closed when the server has died.
func (d *Death) Done() <-chan struct{} { return d.done }

// Logger returns a logger for the server that writes to log and notices the server's death.
func (d *Death) Logger(log *zap.Logger) *zap.Logger {
	return log.WithOptions(zap.WithFatalHook((*exitHook)(d)), zap.WithPanicHook((*exitHook)(d)))
}

// exitHook is a [Death] as the hook that zap calls after each message at level fatal or panic.
type exitHook Death

// OnWrite ends the calling goroutine, or lets it continue if the server could not be stopped otherwise.
func (h *exitHook) OnWrite(entry *zapcore.CheckedEntry, fields []zapcore.Field) {
	d := (*Death)(h)
	d.once.Do(func() {
		cause := fmt.Errorf("etcd exited: %s", entry.Message)
		for _, f := range fields {
			if err, ok := f.Interface.(error); ok && f.Type == zapcore.ErrorType {
				cause = fmt.Errorf("%w: %w", cause, err)
			}
		}
		d.cause.Store(&cause)
		close(d.done)
		d.report(cause)
	})
	switch {
	case raftLoopMessages[entry.Message]:
		d.awaitRelease()
	case !continueMessages[entry.Message]:
		runtime.Goexit()
	}
}

// awaitRelease blocks until the server has stopped applying entries, at most for stopTimeout.
func (d *Death) awaitRelease() {
	timer := time.NewTimer(stopTimeout)
	defer timer.Stop()
	select {
	case <-d.released:
	case <-timer.C:
	}
}

// raftLoopMessages are the messages of the raft loop. It must not end, since HardStop would then wait for it forever. Nor must it continue
// before the server has begun to stop: a single member would commit and apply entries that are not in its raft log.
var raftLoopMessages = map[string]bool{
	"failed to save Raft hard state and entries": true,
	"failed to save Raft snapshot":               true,
	"failed to sync Raft snapshot":               true,
	"failed to release Raft wal":                 true,
}

// continueMessages are the messages after which the goroutine must not end either, since HardStop waits for it, or for a lock of the
// backend that it holds. The goroutine harms no client afterwards: the server is cut off, so its acknowledgments go nowhere. A backend
// transaction that could not be committed is applied again after a restart, unless a later commit has moved the consistent index past it.
var continueMessages = map[string]bool{
	"failed to close Raft storage": true,
	"failed to commit tx":          true,
}

// Start calls f, which starts a server, and blocks until it returns. It returns f's error, an error made from f's panic, or the cause of
// the server's death if that made f fail. Files that a server opened before it died in f stay open: etcd offers no way to close them.
//
// etcd opens its database in another goroutine. If the server dies there, f never returns, and Start leaves it behind.
func (d *Death) Start(f func() error) error {
	setSegmentSize()
	ended := make(chan error, 1)
	go func() {
		err := errors.New("etcd ended the goroutine that started it")
		defer func() {
			// With some kinds of broken data, etcd continues after the fatal message and dereferences a nil pointer.
			if p := recover(); p != nil {
				err = fmt.Errorf("etcd panicked during startup: %v", p)
			}
			ended <- err
		}()
		err = f()
	}()
	var err error
	select {
	case err = <-ended:
	case <-d.done:
		select {
		case err = <-ended:
		case <-time.After(abandonTimeout):
			return d.Cause()
		}
	}
	if cause := d.Cause(); err != nil && cause != nil {
		return cause
	}
	return err
}

// abandonTimeout is how long Start waits for a server that died while it started.
const abandonTimeout = time.Second

// stopTimeout is how long AwaitStop waits for a server that died.
const stopTimeout = 10 * time.Second

// AwaitStop calls stop and blocks until it has returned. stopping is closed when the server has begun to stop, and has stopped applying
// entries. If the server died, AwaitStop also closes the files of its raft log, which is in s. A server that died may be unable to stop:
// after ten seconds AwaitStop returns an error, and stop continues in its goroutine.
func (d *Death) AwaitStop(stop func(), stopping <-chan struct{}, s serverstorage.Storage) error {
	stopped := make(chan struct{})
	go func() {
		defer close(stopped)
		stop()
	}()
	ticker := time.NewTicker(time.Second)
	defer ticker.Stop()
	var since time.Duration
	for {
		select {
		case <-stopping:
			close(d.released)
			stopping = nil
		case <-stopped:
			if d.Cause() == nil {
				return nil
			}
			return releaseLog(s)
		case <-ticker.C:
			if d.Cause() == nil {
				continue
			}
			if since += time.Second; since >= stopTimeout {
				return fmt.Errorf("a server that died did not stop within %v: %w", stopTimeout, d.Cause())
			}
		}
	}
}
