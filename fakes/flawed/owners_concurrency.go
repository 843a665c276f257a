package flawed

import (
	"context"
	"strings"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/concurrency"

	"github.com/stormwatch/stormwatch/fakes/lock"
	"github.com/stormwatch/stormwatch/harness"
)

// bySession takes ownership with a clientv3/concurrency session, as typical programs do. Code that ignores Session.Done keeps its claim
// forever.
func bySession(checksDone bool) func(harness.Setup) ownFunc {
	own := func(ctx context.Context, client *clientv3.Client, l harness.Lock, owns func(bool)) error {
		s, err := concurrency.NewSession(client)
		if err != nil {
			return err
		}
		defer s.Close() // revokes the lease, which releases ownership
		prefix := strings.TrimSuffix(l.Prefix, "/")
		if l.Subject.Kind == lock.Leadership {
			err = concurrency.NewElection(s, prefix).Campaign(ctx, "me")
		} else {
			err = concurrency.NewMutex(s, prefix).Lock(ctx)
		}
		if err != nil {
			return err
		}
		owns(true)
		defer owns(false)
		done := s.Done()
		if !checksDone {
			done = nil
		}
		select {
		case <-done:
		case <-ctx.Done():
		}
		return nil
	}
	return func(harness.Setup) ownFunc { return own }
}
