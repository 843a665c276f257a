package chaos

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
)

func TestKilledProcessLosesNoLease(t *testing.T) {
	for killed, want := range map[int]bool{1: false, 2: true} {
		synctest.Test(t, func(t *testing.T) {
			r := NewRun(nil, new(Shared))
			observer := Observe(r)
			r.Begin(Env{})
			r.obstruct(true)
			r.noteLease(client{number: 1}, nil, &pb.LeaseGrantResponse{ID: 7, TTL: 10}, time.Now())

			observer.NoteKill(killed)
			time.Sleep(time.Minute)
			require.Equal(t, want, observer.History().LeaseLost)
		})
	}
}
