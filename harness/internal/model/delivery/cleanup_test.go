package delivery

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/stormwatch/stormwatch/internal/redact"
)

func TestCleanedUpKeyIsMissingUntilItReturns(t *testing.T) {
	type step func(*Log)
	keep := func(key string, lease int64) step {
		return func(l *Log) {
			l.recordGrant(lease, 10)
			l.recordPut(key, lease, nil)
			l.recordRenewal(lease, 10)
			l.SetOwnKeys(l.RequiredKeys(nil))
		}
	}
	remove := func(key string, deleted int64) step {
		return func(l *Log) {
			l.RecordResponse(1, &pb.DeleteRangeRequest{Key: []byte(key)}, &pb.DeleteRangeResponse{Deleted: deleted})
		}
	}
	timeOut := func(request any) step { return func(l *Log) { l.RecordError("", request, "deadline exceeded") } }
	deletion, revocation := timeOut(&pb.DeleteRangeRequest{Key: []byte("/a")}), timeOut(&pb.LeaseRevokeRequest{ID: 1})
	expire := func(l *Log) { l.Advance(time.Minute, 1, false) }
	refuse := func(lease int64) step { return func(l *Log) { l.recordRenewal(lease, 0) } }
	lock := func(key string) step { return func(l *Log) { l.Locks = []Range{{Key: key}} } }

	for name, c := range map[string]struct {
		steps   []step
		missing []string
	}{
		"a key that the manager deletes while it exists is not missing":           {[]step{remove("/a", 1)}, nil},
		"a key whose live lease the manager revokes is not missing":               {[]step{revocation}, nil},
		"a key is not missing if the retry of a timed-out deletion finds nothing": {[]step{deletion, remove("/a", 0)}, nil},
		"a key is missing if its first deletion finds nothing":                    {[]step{remove("/a", 0)}, []string{"/a"}},
		"a key is missing if it is deleted after etcd refused to renew its lease": {[]step{refuse(1), deletion}, []string{"/a"}},
		"a key is missing if its lease is revoked after the TTL has passed":       {[]step{expire, revocation}, []string{"/a"}},
		"a lock key that is deleted after its lease expired is not missing":       {[]step{lock("/a"), expire, deletion}, nil},
		"an expired key is not missing if it is not one of the checked own keys": {
			[]step{func(l *Log) { l.SetOwnKeys(nil) }, expire, deletion}, nil,
		},
		"an expired key is no longer missing once it is written again":   {[]step{expire, deletion, keep("/a", 2)}, nil},
		"an expired key is no longer missing once a new key replaces it": {[]step{expire, deletion, keep("/b", 2)}, nil},
		"an expired key stays missing if the only new key is a lock": {
			[]step{expire, deletion, lock("/b"), keep("/b", 2)}, []string{"/a"},
		},
		"an expired key stays missing if only another expired key returns": {
			[]step{keep("/b", 2), expire, deletion, remove("/b", 0), keep("/b", 3)}, []string{"/a"},
		},
		"an expired key stays missing if the new key replaces another lost key": {
			[]step{keep("/b", 2), expire, deletion, refuse(2), keep("/c", 3)}, []string{"/a"},
		},
	} {
		l := New()
		l.Advance(time.Second, 0, true)
		keep("/a", 1)(l)
		for _, do := range c.steps {
			do(l)
		}

		var missing []string
		for _, cleanup := range l.Copy().Cleanups {
			if cleanup.To == Never {
				missing = append(missing, cleanup.Key)
			}
		}
		require.Equal(t, c.missing, missing, name)
	}
}

// The checks compare the keys of lease events with the names of own keys, which are not masked.
func TestShortSecretLeavesKeyNamesAlone(t *testing.T) {
	var l Log
	l.HideSecrets(redact.SecretsOf("--password app"))
	l.addLeaseEvent(LeaseEvent{Action: PutKey, Keys: Range{Key: "/app/web"}})
	require.Equal(t, "/app/web", l.LeaseEvents[0].Keys.Key)
}
