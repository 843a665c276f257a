package embedded

import (
	"fmt"
	"io"
	"net/http"
	"sync"
	"sync/atomic"

	"go.etcd.io/etcd/server/v3/etcdserver"
	serverstorage "go.etcd.io/etcd/server/v3/storage"
	"go.etcd.io/etcd/server/v3/storage/wal"
	"go.etcd.io/raft/v3"

	"github.com/stormwatch/stormwatch/harness/internal/etcd/members"
	"github.com/stormwatch/stormwatch/harness/internal/inject/point"
)

// This file finds the unexported fields, of etcd and of package sync, that the engine needs in order to inject faults into an unmodified
// etcd. Each field is either safe for concurrent use or accessed under its lock. If a version of etcd has moved a field, members fail to
// start.

// saveLocks are the locks that every save to a server's raft log passes, in this order.
type saveLocks struct {
	storage *sync.RWMutex // taken for reading
	readers *atomic.Int32 // the reader count inside the storage mutex
	wal     **wal.WAL     // the current log; to be read while storage is held
}

func findSaveLocks(s *etcdserver.EtcdServer) (saveLocks, error) {
	var l saveLocks
	storage, err := storageOf(s)
	if err != nil {
		return l, err
	}
	if l.storage, err = members.PrivateField[sync.RWMutex]("raft log", *storage, "mux"); err != nil {
		return l, err
	}
	if l.readers, err = members.PrivateField[atomic.Int32]("raft log", l.storage, "readerCount"); err != nil {
		return l, err
	}
	if l.wal, err = members.PrivateField[*wal.WAL]("raft log", *storage, "w"); err != nil {
		return l, err
	}
	l.storage.RLock()
	defer l.storage.RUnlock()
	lock, err := walLock(*l.wal)
	if err != nil {
		return l, err
	}
	lock.Lock()
	defer lock.Unlock()
	_, err = walWriter(*l.wal)
	return l, err
}

// storageOf returns the server's storage of its raft log.
func storageOf(s *etcdserver.EtcdServer) (*serverstorage.Storage, error) {
	return members.PrivateField[serverstorage.Storage]("raft log", s, "r", "raftNodeConfig", "storage")
}

func raftNodeOf(s *etcdserver.EtcdServer) (*raft.Node, error) {
	return members.PrivateField[raft.Node]("raft node", s, "r", "raftNodeConfig", "Node")
}

func walLock(w *wal.WAL) (*sync.Mutex, error) {
	return members.PrivateField[sync.Mutex]("raft log", w, "mu")
}

// walWriter is where the log writes its records. The caller holds the lock of the log.
func walWriter(w *wal.WAL) (*io.Writer, error) {
	return members.PrivateField[io.Writer]("raft log", w, "encoder", "bw", "w")
}

// failingWriter is a file of a raft log that cannot be written any more.
type failingWriter struct {
	file io.Writer
	// failed means that a write has failed. Its data is lost, so nothing more may be written to the file.
	failed bool
}

// Write fails.
func (f *failingWriter) Write([]byte) (int, error) {
	f.failed = true
	return 0, point.ErrFailed
}

// fail makes the next sync of the current log fail, and all later ones. The caller holds the log's lock.
func (l saveLocks) fail() {
	w := l.writer()
	if _, fails := (*w).(*failingWriter); !fails {
		*w = &failingWriter{file: *w}
	}
}

// repair undoes fail, unless a write has failed in the meantime. The caller holds the log's lock.
func (l saveLocks) repair() {
	w := l.writer()
	if f, fails := (*w).(*failingWriter); fails && !f.failed {
		*w = f.file
	}
}

func (l saveLocks) writer() *io.Writer { return mustField(walWriter(*l.wal)) }

// log returns the lock of the current log. The caller holds storage.
func (l saveLocks) log() *sync.Mutex { return mustField(walLock(*l.wal)) }

func mustField[T any](field *T, err error) *T {
	if err != nil {
		panic(err) // impossible: findSaveLocks has found the field
	}
	return field
}

// readerHolds reports whether the storage's lock is held for reading and no writer is waiting.
func (l saveLocks) readerHolds() bool { return l.readers.Load() > 0 }

// writerWaits reports whether a writer is waiting for the storage's lock. An RWMutex then makes its count of readers negative and does not
// admit further readers.
func (l saveLocks) writerWaits() bool { return l.readers.Load() < 0 }

// peerTransport returns the transport of the requests that the server makes to its peers outside rafthttp.
func peerTransport(s *etcdserver.EtcdServer) (*http.Transport, error) {
	rt, err := members.PrivateField[http.RoundTripper]("requests to peers", s, "peerRt")
	if err != nil {
		return nil, err
	}
	transport, ok := (*rt).(*http.Transport)
	if !ok {
		return nil, members.MissingSeam("requests to peers", fmt.Sprintf("the transport for them is a %T, not an *http.Transport", *rt))
	}
	return transport, nil
}
