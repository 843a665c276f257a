package failover_test

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/concurrency"
	"golang.org/x/sync/errgroup"

	"github.com/stormwatch/stormwatch/internal/testutil"
)

// service is a client with a watch and a session.
type service struct {
	client   *clientv3.Client
	events   clientv3.WatchChan
	session  *concurrency.Session
	renewals <-chan *clientv3.LeaseKeepAliveResponse
}

// startService opens both streams through the first endpoint, which must lead to the given member. Then it adds the other endpoints.
func startService(t *testing.T, config clientv3.Config, endpoints []string, memberID uint64, ttl time.Duration) *service {
	config.Endpoints = endpoints[:1]
	s := &service{client: connect(t, config)}
	lease, err := s.client.Grant(bounded(t), int64(ttl.Seconds()))
	require.NoError(t, err)

	s.events = s.client.Watch(t.Context(), key, clientv3.WithCreatedNotify())
	created := <-s.events
	require.NoError(t, created.Err())
	require.Equal(t, memberID, created.Header.GetMemberId(), "the member of the watch")

	// A session hides its renewals, but it shares them with this channel.
	s.renewals, err = s.client.KeepAlive(t.Context(), lease.ID)
	require.NoError(t, err)
	s.session, err = concurrency.NewSession(s.client, concurrency.WithLease(lease.ID))
	require.NoError(t, err)
	renewal := <-s.renewals
	require.NotNil(t, renewal)
	require.Equal(t, memberID, renewal.GetMemberId(), "the member of the session")

	s.client.SetEndpoints(endpoints...)
	return s
}

func (s *service) awaitEvent(ctx context.Context) error {
	for {
		select {
		case response := <-s.events:
			if len(response.Events) > 0 {
				return nil
			}
			if !response.IsProgressNotify() { // the bookmark of a move is one
				return fmt.Errorf("the watch has ended: %w", response.Err())
			}
		case <-ctx.Done():
			return fmt.Errorf("wait for an event: %w", ctx.Err())
		}
	}
}

func (s *service) awaitRenewalElsewhere(ctx context.Context, memberID uint64) error {
	for {
		select {
		case renewal := <-s.renewals:
			if renewal == nil {
				return errors.New("the lease has expired")
			}
			if renewal.GetMemberId() != memberID {
				return nil
			}
		case <-ctx.Done():
			return fmt.Errorf("wait for a renewal: %w", ctx.Err())
		}
	}
}

// awaitNextRenewal shows that the session is still renewed. A dead one would look alive for up to a TTL.
func (s *service) awaitNextRenewal(ctx context.Context) error {
	for len(s.renewals) > 0 {
		<-s.renewals
	}

	const noMember = 0
	return s.awaitRenewalElsewhere(ctx, noMember)
}

// readFromEach makes as many reads at once as there are endpoints. The client sends them to its connections in turn.
func (s *service) readFromEach(ctx context.Context) error {
	var reads errgroup.Group
	for range s.client.Endpoints() {
		reads.Go(func() error {
			_, err := s.client.Get(ctx, key)
			return err
		})
	}
	return reads.Wait()
}

func connect(t testing.TB, config clientv3.Config) *clientv3.Client {
	client, err := clientv3.New(config)
	require.NoError(t, err)
	t.Cleanup(func() { _ = client.Close() })
	return client
}

func bounded(t testing.TB) context.Context {
	ctx, cancel := context.WithTimeout(t.Context(), testutil.Timeout)
	t.Cleanup(cancel)
	return ctx
}
