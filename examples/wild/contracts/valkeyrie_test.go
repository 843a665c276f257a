package contracts

import (
	"context"
	"testing"

	"github.com/kvtools/etcdv3"
	"github.com/kvtools/valkeyrie/store"

	"github.com/stormwatch/stormwatch/harness/etcdtest/contract"
)

func TestValkeyrieLock(t *testing.T) {
	if matchesRecord(t) {
		return
	}
	contract.TestLock(t, func(p contract.Process) (contract.LockFunc, func() error, error) {
		kv, err := etcdv3.New(p.Context, hostsOf(p.Endpoints), nil)
		return func(ctx context.Context) (unlock func() error, lost <-chan struct{}, err error) {
			done := make(chan struct{})
			context.AfterFunc(ctx, func() { close(done) })
			lock, err := kv.NewLock(ctx, "lock", &store.LockOptions{TTL: p.TTL, RenewLock: done})
			if err != nil {
				return nil, nil, err
			}
			lost, err = lock.Lock(ctx)
			return func() error { return lock.Unlock(p.Context) }, lost, err
		}, kv.Close, err
	}, contract.Options{Known: "handover steps-down-late hung-leader half-open keys-deleted"})
}
