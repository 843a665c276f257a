package fidelity

import (
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// difference is a known difference between operations and their fault.
type difference struct {
	operations []string
	only       target // empty: every target
	requests   []string
	etcds      outcome
	ours       outcome
	reason     string // why it stays
}

const onlyTheLog = "a hung log alone is real too, and harder for a client to notice; Defragment has the locked database"

// differences are also in docs/reference/schedules.md. Change a fault only if its difference changes the verdict on an ordinary client.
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

// A difference that names nothing would never be seen to have gone.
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
