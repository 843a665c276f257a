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

// service is an etcd client with one watch and one session, as a typical application has.
type service struct {
	client   *clientv3.Client
	events   clientv3.WatchChan
	session  *concurrency.Session
	renewals <-chan *clientv3.LeaseKeepAliveResponse
}

// startService opens a watch stream and a lease renewal stream through endpoints[0], which must lead to the member memberID. Only then does
// the client get the other endpoints.
func startService(t *testing.T, config clientv3.Config, endpoints []string, memberID uint64, ttl time.Duration) *service {
	config.Endpoints = endpoints[:1]
	s := &service{client: connect(t, config)}
	lease, err := s.client.Grant(bounded(t), int64(ttl.Seconds()))
	require.NoError(t, err)

	s.events = s.client.Watch(t.Context(), key, clientv3.WithCreatedNotify())
	created := <-s.events
	require.NoError(t, created.Err())
	require.Equal(t, memberID, created.Header.GetMemberId(), "the member of the watch")

	// A concurrency.Session does not expose its lease renewals, but a second KeepAlive call for the same lease receives the same responses.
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
			// Skip progress notifications, because package failover sends one when the watch moves to another member.
			if !response.IsProgressNotify() {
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

// awaitNextRenewal waits for a new renewal of the session's lease. Checking Session.Done would not be enough, because a session that is no
// longer renewed looks alive for up to one TTL.
func (s *service) awaitNextRenewal(ctx context.Context) error {
	for len(s.renewals) > 0 {
		<-s.renewals
	}

	const noMember = 0
	return s.awaitRenewalElsewhere(ctx, noMember)
}

// readFromEach makes one concurrent read for each endpoint. gRPC uses its connections in turn, so every connection in use gets a read.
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
