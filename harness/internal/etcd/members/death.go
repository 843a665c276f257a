package members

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

// Death detects that an in-process etcd server exits. When its disk is full or its data is corrupt, etcd logs at level fatal or panic,
// which would normally end the whole process. With the logger from [Death.Logger], only that server ends. Create a Death with [NewDeath].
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

// OnWrite records the server's death, and ends the goroutine that logged the message. It lets the goroutine continue if stopping the server
// would otherwise wait for it forever.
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

// raftLoopMessages are the fatal messages that etcd's raft loop logs. The loop's goroutine must not exit, because HardStop would wait for
// it forever. It must pause until the server has begun to stop, or a single member would commit and apply entries that are not in its raft
// log.
var raftLoopMessages = map[string]bool{
	"failed to save Raft hard state and entries": true,
	"failed to save Raft snapshot":               true,
	"failed to sync Raft snapshot":               true,
	"failed to release Raft wal":                 true,
}

// continueMessages are the fatal messages after which the logging goroutine keeps running, because HardStop waits for that goroutine or for
// a backend lock that it holds. This cannot mislead clients, since the server is already cut off from them. A backend transaction that
// could not be committed is applied again after a restart, unless a later commit has moved the consistent index past it.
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

// AwaitStop calls stop, which stops the server, and waits for it to return. The channel stopping must be closed once the server has stopped
// applying entries. If the server died, AwaitStop also closes the raft log files in s. A server that died may be unable to stop. In that
// case AwaitStop returns an error after ten seconds, and leaves stop running.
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
