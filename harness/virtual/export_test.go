package virtual

import (
	"testing"
	"time"
)

// UseEtcdWatchSync makes etcd's own loop for catching watches up run so often that it comes before the harness's replacement. It affects
// the members that start later in the current run.
func UseEtcdWatchSync() { watchResyncPeriod = time.Millisecond }

// ShortenLogs makes the members that a test starts keep a short raft log. It returns a number of updates after which a member that has
// missed them needs a snapshot.
func ShortenLogs(t *testing.T) (updates int) {
	before := catchUpEntries
	t.Cleanup(func() { catchUpEntries = before })
	catchUpEntries = 100
	// etcd trims its raft log only every 100 entries, so a member must miss well over 100 updates to need a snapshot.
	return 400
}
