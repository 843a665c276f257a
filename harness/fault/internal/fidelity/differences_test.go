package fidelity

import (
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// difference is a known case in which a request ends differently under a real operation on etcd than under the fault that imitates the
// operation.
type difference struct {
	operations []string
	only       target // the one target to which the difference applies, or "" for all targets
	requests   []string
	etcds      outcome
	ours       outcome
	reason     string // why the fault is not changed to match etcd
}

const onlyTheLog = "a hung log alone is real too, and harder for a client to notice; Defragment has the locked database"

// differences lists the known differences, which docs/reference/limits.md documents too. Change a fault to remove a difference only if
// the difference changes the verdict on an ordinary client.
var differences = []difference{
	{
		operations: []string{"SIGTERM"},
		requests:   []string{"open watch", "progress", "renewal"},
		etcds:      answered,
		ours:       disconnected,
		reason:     "Restart models a crash, and etcd cuts the same streams 7 s later",
	},
	{
		operations: []string{"hung log and database"},
		requests:   []string{"serializable read", "new watch", "progress", "TimeToLive", "Status"},
		etcds:      blocked,
		ours:       answered,
		reason:     onlyTheLog,
	},
	{
		operations: []string{"hung log and database"},
		only:       follower,
		requests:   []string{"renewal"},
		etcds:      blocked,
		ours:       answered,
		reason:     onlyTheLog,
	},
	{
		// Since etcd 3.7.5, a leader that has been replaced while its log hangs refuses a renewal at once.
		operations: []string{"hung log and database"},
		only:       leader,
		requests:   []string{"renewal"},
		etcds:      blocked,
		ours:       "not a primary lessor",
		reason:     onlyTheLog,
	},
	{
		operations: []string{"idle defragmentation"},
		requests:   []string{"read-only Txn"},
		etcds:      blocked,
		ours:       answered,
		reason:     "holding every Txn would stop writes that etcd commits",
	},
	{
		operations: []string{"defragmentation"},
		only:       leader,
		requests:   []string{"TimeToLive"},
		etcds:      "request timed out, waiting for the applied index took too long",
		ours:       blocked,
		reason:     "the caller gets no TTL either way, and an idle leader blocks too",
	},
	{
		operations: []string{"defragmentation", "idle defragmentation", "hung log and database"},
		requests:   []string{"empty watch"},
		etcds:      blocked,
		ours:       "mvcc: watcher range is empty",
		reason:     "such a watch never delivers an event, and etcd only refuses it later",
	},
}

// A listed difference with a misspelled operation or request would never be compared, so nobody would notice when it no longer exists.
func TestDifferencesNameWhatIsCompared(t *testing.T) {
	var names []string
	for _, op := range operations {
		names = append(names, op.name)
	}

	for _, d := range differences {
		require.NotEqual(t, d.etcds, d.ours)
		require.Subset(t, names, d.operations)
		for _, name := range d.requests {
			require.Contains(t, requests, strings.TrimSuffix(name, elsewhereSuffix))
		}
	}
}

func findDifference(operation string, on target, request string) *difference {
	for _, d := range differences {
		if d.only != "" && d.only != on {
			continue
		}
		if slices.Contains(d.operations, operation) && slices.Contains(d.requests, request) {
			return &d
		}
	}
	return nil
}
