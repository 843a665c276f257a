package virtual

import (
	"testing"
	"time"
)

// UseProductionWatchBatch restores etcd's default watch batch size in the calling virtual world. Members that start afterwards also run
// etcd's own loop over their watches, often enough to come before ours.
func UseProductionWatchBatch() {
	watchBatchMaxRevs = 1000
	watchResyncPeriod = time.Millisecond
}

// ShortenLogs makes the members that a test starts keep a short raft log. It returns a number of updates after which a member that has
// missed them needs a snapshot.
func ShortenLogs(t *testing.T) (updates int) {
	before := catchUpEntries
	t.Cleanup(func() { catchUpEntries = before })
	catchUpEntries = 100
	return 400 // etcd trims its log every 100 entries
}
