package virtual

import (
	"testing"
	"time"
)

// UseEtcdWatchSync makes the members that start afterwards in the calling virtual world run etcd's own loop over their watches, often
// enough to come before ours.
func UseEtcdWatchSync() { watchResyncPeriod = time.Millisecond }

// ShortenLogs makes the members that a test starts keep a short raft log. It returns a number of updates after which a member that has
// missed them needs a snapshot.
func ShortenLogs(t *testing.T) (updates int) {
	before := catchUpEntries
	t.Cleanup(func() { catchUpEntries = before })
	catchUpEntries = 100
	return 400 // etcd trims its log every 100 entries
}
