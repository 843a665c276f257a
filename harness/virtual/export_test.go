package virtual

import "testing"

// UseProductionWatchBatch restores etcd's default watch batch size in the calling virtual world.
func UseProductionWatchBatch() { watchBatchMaxRevs = 1000 }

// ShortenLogs makes the members that a test starts keep a short raft log. It returns a number of updates after which a member that has
// missed them needs a snapshot.
func ShortenLogs(t *testing.T) (updates int) {
	before := catchUpEntries
	t.Cleanup(func() { catchUpEntries = before })
	catchUpEntries = 100
	return 400 // etcd trims its log every 100 entries
}
