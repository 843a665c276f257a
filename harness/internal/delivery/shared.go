package delivery

import "time"

// OwnWrite is a value that a client has tried to put into a key that the workload writes too. An empty value is a deletion.
type OwnWrite struct {
	Value string
	At    time.Duration
}

// Share makes the log keep the client's writes to a key.
func (l *Log) Share(key string) {
	if _, shared := l.ownWrites[key]; !shared {
		l.ownWrites[key] = nil
	}
}

// RecordOwnWrite notes that the client is about to write a key. It ignores a key that is not shared.
func (l *Log) RecordOwnWrite(key, value string) {
	if writes, shared := l.ownWrites[key]; shared {
		l.ownWrites[key] = append(writes, OwnWrite{value, l.now})
	}
}

// OwnWrites returns the client's writes to a shared key, in order.
func (l *Log) OwnWrites(key string) []OwnWrite { return l.ownWrites[key] }
