package delivery

import (
	"slices"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
)

// OwnWrite is a value that a client has tried to put into a key that the workload writes too. An empty value is a deletion.
type OwnWrite struct {
	Value string
	At    time.Duration
	// Applied means that etcd has confirmed the put. Such an entry follows the entry for the attempt, and exists only if the value contains
	// the {id} of a workload value.
	Applied bool
}

// WriteBack is an unconditional put by the manager whose value was derived from a workload value, as the {id} in it shows. Such a put may
// overwrite a newer update.
type WriteBack struct {
	Key      string
	Base     string // the workload value from which the put was derived
	Sent     time.Duration
	Revision int64
}

// sharedKey is a key that the workload writes.
type sharedKey struct {
	base   func(value string) string
	writes []OwnWrite
}

// Share declares that the workload writes key, so the log must keep the manager's writes to it. Given a value that the manager writes, base
// returns the workload value with the same {id}, or "" if there is none.
func (l *Log) Share(key string, base func(value string) string) {
	if l.shared[key] == nil {
		l.shared[key] = &sharedKey{base: base}
	}
}

// RecordOwnWrite notes that the client is about to write a key. It ignores a key that is not shared.
func (l *Log) RecordOwnWrite(key, value string) {
	if k := l.shared[key]; k != nil {
		k.writes = append(k.writes, OwnWrite{Value: value, At: l.now})
	}
}

// OwnWrites returns the client's writes to a shared key, in order.
func (l *Log) OwnWrites(key string) []OwnWrite {
	if k := l.shared[key]; k != nil {
		return k.writes
	}
	return nil
}

// recordSharedPut notes a put that etcd has applied at a revision, if its key is shared and its value has an {id}.
func (l *Log) recordSharedPut(put *pb.PutRequest, revision int64, compared bool) {
	k := l.shared[string(put.GetKey())]
	if k == nil {
		return
	}
	value := string(put.GetValue())
	base := k.base(value)
	if base == "" {
		return
	}
	for _, w := range slices.Backward(k.writes) {
		if !compared && !w.Applied && w.Value == value {
			l.WriteBacks = append(l.WriteBacks, WriteBack{string(put.GetKey()), base, w.At, revision})
			break
		}
	}
	k.writes = append(k.writes, OwnWrite{Value: value, At: l.now, Applied: true})
}
