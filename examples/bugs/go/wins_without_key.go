package main

import (
	"context"
	"fmt"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
)

// winsWithoutKey campaigns in an election, and starts to work once no older candidate is left. The bug: it keeps waiting after its lease
// has expired and its key is gone, so it later acts as the leader without a key.
func winsWithoutKey(e *etcd, bug bool) {
	const election = "/election/shop/"
	var s session
	var queued int64 // the create revision of this candidate's key
	elected := false
	workUntil := work()
	lost := func() {
		if bug && s.written && !elected {
			return
		}
		s, elected = session{}, false
		workUntil(time.Time{})
	}
	e.repeat(time.Second, func(ctx context.Context) error {
		expiry := time.Now().Add(ttl)
		if err := e.keep(ctx, &s, int64(ttl.Seconds()), lost); err != nil {
			return err
		}
		if !s.written {
			key := fmt.Sprintf("%s%x", election, s.lease)
			response, err := e.client.Txn(ctx).
				If(clientv3.Compare(clientv3.CreateRevision(key), "=", 0)).
				Then(clientv3.OpPut(key, "shop", clientv3.WithLease(s.lease)), clientv3.OpGet(key)).
				Else(clientv3.OpGet(key)).Commit()
			if err != nil {
				return err
			}
			queued, s.written = response.Responses[len(response.Responses)-1].GetResponseRange().Kvs[0].CreateRevision, true
		}
		if !elected {
			before, err := e.client.Get(ctx, election, append(clientv3.WithLastCreate(), clientv3.WithMaxCreateRev(queued-1))...)
			if err != nil || len(before.Kvs) > 0 {
				return err
			}
			elected = true
		}
		workUntil(expiry)
		return nil
	})
}
