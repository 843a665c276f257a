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
	// Applied marks a second entry for a put that has an {id}: etcd has confirmed the put.
	Applied bool
}

// WriteBack is a put that etcd has applied without a comparison, and whose value has the {id} of a value of the workload.
type WriteBack struct {
	Key      string
	Base     string // the workload's value
	Sent     time.Duration
	Revision int64
}

// sharedKey is a key that the workload writes.
type sharedKey struct {
	base   func(value string) string
	writes []OwnWrite
}

// Share makes the log keep the client's writes to a key. base returns the workload's value whose {id} is in a value, or "".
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
