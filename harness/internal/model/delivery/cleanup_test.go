package delivery

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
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
		"an ordinary deletion":          {[]step{remove("/a", 1)}, nil},
		"an ordinary revocation":        {[]step{revocation}, nil},
		"a deletion that is repeated":   {[]step{deletion, remove("/a", 0)}, nil},
		"a deletion that finds nothing": {[]step{remove("/a", 0)}, []string{"/a"}},
		"a deletion after a refusal":    {[]step{refuse(1), deletion}, []string{"/a"}},
		"a revocation after the TTL":    {[]step{expire, revocation}, []string{"/a"}},
		"a lock":                        {[]step{lock("/a"), expire, deletion}, nil},
		"a key that is not checked":     {[]step{func(l *Log) { l.SetOwnKeys(nil) }, expire, deletion}, nil},
		"the same key returns":          {[]step{expire, deletion, keep("/a", 2)}, nil},
		"a new key follows":             {[]step{expire, deletion, keep("/b", 2)}, nil},
		"a lock follows":                {[]step{expire, deletion, lock("/b"), keep("/b", 2)}, []string{"/a"}},
		"only one of two returns":       {[]step{keep("/b", 2), expire, deletion, remove("/b", 0), keep("/b", 3)}, []string{"/a"}},
		"a required key is replaced":    {[]step{keep("/b", 2), expire, deletion, refuse(2), keep("/c", 3)}, []string{"/a"}},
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
