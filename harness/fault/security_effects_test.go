package fault_test

import (
	"context"
	"crypto/tls"
	"time"

	"github.com/stretchr/testify/require"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/fault"
	"github.com/stormwatch/stormwatch/harness/internal/etcd/cluster"
)

// certificateEffects covers faults that need a cluster with certificates.
func certificateEffects() []effect {
	return []effect{
		{"RotateCertificates fails new connections until the next Apply and keeps open ones", func(b *fixture) {
			m := b.alpha.Leader()
			watch := b.openWatch(m)
			b.inject(fault.RotateCertificates(b.alpha), "RotateCertificates(alpha)")
			require.True(b.t, (*cluster.Cluster)(b.alpha).Outdated())
			_, err := b.put(watch.client)
			require.NoError(b.t, err)
			watch.requireEvent()
			require.ErrorContains(b.t, b.connect(m), "certificate signed by unknown authority")
			before := b.target.TLS
			b.Manage(b.alpha)
			require.NotSame(b.t, before, b.target.TLS)
			require.False(b.t, (*cluster.Cluster)(b.alpha).Outdated())
			_, err = b.put(b.client(m))
			require.NoError(b.t, err)
			watch.requireEvent()
		}},
		{"expired certificates turn away new connections until they are renewed, and leave open ones", func(b *fixture) {
			m := b.alpha.Leader()
			watch := b.openWatch(m)
			expire := b.inject(fault.ExpireCertificates(b.alpha), "ExpireCertificates(alpha)")
			_, err := b.put(watch.client)
			require.NoError(b.t, err)
			watch.requireEvent()
			require.ErrorContains(b.t, b.connect(m), "certificate has expired")
			b.Inject(fault.Restart(m)) // the member still has the expired certificate after a restart
			require.ErrorContains(b.t, b.connect(m), "certificate has expired")
			before := b.target.TLS
			expire.Heal()
			_, err = b.put(b.client(m))
			require.NoError(b.t, err)
			b.Manage(b.alpha)
			require.Same(b.t, before, b.target.TLS, "nobody needs another configuration")
		}},
		{"a client without a certificate is refused and the Direct client ignores expired ones", func(b *fixture) {
			m := b.alpha.Leader()
			b.target.TLS = &tls.Config{RootCAs: b.target.TLS.RootCAs}
			_, err := b.put(b.client(m))
			require.Error(b.t, err)
			b.Inject(fault.ExpireCertificates(b.alpha))
			require.NoError(b.t, b.exerciseDirect(m))
		}},
	}
}

// authEffects covers faults that need a cluster with users.
func authEffects() []effect {
	return []effect{
		{"a changed password turns away clients with the old one until the next Apply, and open watches continue", func(b *fixture) {
			m := b.alpha.Leader()
			watch := b.openWatch(m)
			b.Inject(fault.Backup(b.alpha))
			b.inject(fault.ChangePassword(b.alpha), "ChangePassword(alpha)")
			require.True(b.t, (*cluster.Cluster)(b.alpha).Outdated())
			_, err := b.put(watch.client)
			require.ErrorContains(b.t, err, rpctypes.ErrAuthFailed.Error())
			require.ErrorContains(b.t, (*cluster.Cluster)(b.alpha).Restorable(),
				"the backup of cluster alpha has an earlier password of the manager")
			b.Manage(b.alpha)
			require.False(b.t, (*cluster.Cluster)(b.alpha).Outdated())
			_, err = b.put(b.client(m))
			require.NoError(b.t, err)
			watch.requireEvent()
		}},
		{"expired tokens are refused, passwords are not, and open watches continue", func(b *fixture) {
			m := b.alpha.Leader()
			watch := b.openWatch(m)
			token := b.tokenClient(m)
			_, err := b.put(token)
			require.NoError(b.t, err)
			watch.requireEvent()
			b.inject(fault.ExpireTokens(b.alpha), "ExpireTokens(alpha)")
			_, err = b.put(token)
			require.ErrorIs(b.t, err, rpctypes.ErrInvalidAuthToken)
			_, err = b.put(watch.client) // clientv3 fetches another token
			require.NoError(b.t, err)
			watch.requireEvent()
			require.NoError(b.t, b.exerciseDirect(m))
		}},
		{"a request with a token from before a Restore hangs instead of being refused", func(b *fixture) {
			m := b.alpha.Leader()
			b.Inject(fault.Backup(b.alpha))
			user := b.client(m)
			for range 100 {
				_, err := b.put(user)
				require.NoError(b.t, err)
			}
			token := b.tokenClient(m)
			b.Inject(fault.Restore(b.alpha))
			took, err := b.put(token)
			// The test accepts any error. The client's deadline and the member's expire at the same time, and the member reports its
			// timeout as an invalid token.
			require.Error(b.t, err)
			require.Greater(b.t, took, b.limit()/2)
			b.awaitWritable(b.client(m))
		}},
		{"a further watch on a stream with an expired token is refused", func(b *fixture) {
			watch := b.openWatch(b.alpha.Leader())
			b.inject(fault.ExpireTokens(b.alpha), "ExpireTokens(alpha)")
			ctx, cancel := context.WithTimeout(watch.ctx, b.limit())
			defer cancel()
			for range 2 {
				again := <-watch.client.Watch(ctx, "/test", clientv3.WithCreatedNotify())
				// For a refused watch, clientv3 passes on only the text of etcd's error, so errors.Is does not match the rpctypes error.
				require.ErrorContains(b.t, again.Err(), rpctypes.ErrInvalidAuthToken.Error())
				require.NotErrorIs(b.t, again.Err(), rpctypes.ErrInvalidAuthToken)
				// The put makes the client fetch a valid token, but the watch stream keeps the expired one.
				_, err := b.put(watch.client)
				require.NoError(b.t, err)
			}
			own := clientv3.NewWatcher(watch.client) // a new Watcher opens a new stream, which has the valid token
			defer own.Close()
			fresh := <-own.Watch(ctx, "/test", clientv3.WithCreatedNotify())
			require.NoError(b.t, fresh.Err())
			require.True(b.t, fresh.Created)
		}},
		{"DisableAuth admits a client without a password until the heal", func(b *fixture) {
			m := b.alpha.Leader()
			anonymous := b.target
			anonymous.Username, anonymous.Password = "", ""
			noLogin := b.clientFor(anonymous, m)
			_, err := b.put(noLogin)
			require.ErrorIs(b.t, err, rpctypes.ErrUserEmpty)
			off := b.inject(fault.DisableAuth(b.alpha), "DisableAuth(alpha)")
			_, err = b.put(noLogin)
			require.NoError(b.t, err)
			watch := b.openWatch(m)
			off.Heal()
			_, err = b.put(noLogin)
			require.ErrorIs(b.t, err, rpctypes.ErrUserEmpty)
			_, err = b.put(watch.client) // this client connected while authentication was off, so it has to log in now
			require.NoError(b.t, err)
			watch.requireEvent()
			require.NoError(b.t, b.exerciseDirect(m))
		}},
		{"a DisableAuth that is healed without a quorum ends when the quorum returns", func(b *fixture) {
			off := b.Inject(fault.DisableAuth(b.alpha))
			quorum := b.Inject(fault.LoseQuorum(b.alpha))
			off.Heal()
			quorum.Heal()
			anonymous := b.target
			anonymous.Username, anonymous.Password = "", ""
			noLogin := b.clientFor(anonymous, b.alpha.Leader())
			b.await(func() bool { _, err := b.put(noLogin); return err == rpctypes.ErrUserEmpty }, "authentication stays off")
		}},
		{"the harness can inject faults that need root in a cluster with authentication", func(b *fixture) {
			b.Sleep(5 * time.Second) // etcd accepts a new member only after all members have been connected for 5 s
			add := b.Inject(fault.AddMember(b.alpha))
			for _, m := range b.alpha.Members() {
				require.NoError(b.t, b.exerciseDirect(m))
			}
			add.Heal()
			b.Inject(fault.Compact(b.alpha))
			b.Inject(fault.MoveLeader(b.alpha.Followers()[0]))
			b.Inject(fault.Alarm(b.alpha)).Heal()
			b.Inject(fault.Backup(b.alpha))
			b.Inject(fault.Restore(b.alpha))
			b.Inject(fault.LoseLease(b.alpha))
		}},
	}
}

// connect makes a new connection to a member and a request on it. It fails at once if the member cannot be reached.
func (fx *fixture) connect(m *harness.Member) error {
	ctx, cancel := context.WithTimeout(context.Background(), fx.limit())
	defer cancel()
	_, err := pb.NewKVClient(fx.client(m).ActiveConnection()).Range(ctx, &pb.RangeRequest{Key: []byte("/test")})
	return err
}

// exerciseDirect uses a member's Direct client in each way that needs a permission.
func (fx *fixture) exerciseDirect(m *harness.Member) error {
	d, err := m.Direct()
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(context.Background(), fx.Bounds().FaultEstimate())
	defer cancel()
	granted, err := d.Grant(ctx, 60)
	if err != nil {
		return err
	}
	watched := d.Watch(ctx, "/direct")
	if _, err := d.Put(ctx, "/direct", "v", clientv3.WithLease(granted.ID)); err != nil {
		return err
	}
	if r := <-watched; r.Err() != nil {
		return r.Err()
	}
	if _, err := d.KeepAliveOnce(ctx, granted.ID); err != nil {
		return err
	}
	if _, err := d.Client.Leases(ctx); err != nil {
		return err
	}
	if _, err := d.MemberList(ctx); err != nil {
		return err
	}
	_, err = d.Revoke(ctx, granted.ID)
	return err
}

// tokenClient returns a client of the member that has an auth token but no password, so it cannot log in again when the token expires.
func (fx *fixture) tokenClient(m *harness.Member) *clientv3.Client {
	fx.t.Helper()
	c := fx.client(m)
	login, err := c.Authenticate(context.Background(), fx.target.Username, fx.target.Password)
	require.NoError(fx.t, err)
	config := fx.target.Config()
	config.Endpoints, config.Username, config.Password, config.Token = []string{m.Endpoint()}, "", "", login.Token
	token, err := clientv3.New(config)
	require.NoError(fx.t, err)
	fx.cleanups = append(fx.cleanups, func() { _ = token.Close() })
	return token
}

// clientFor returns a client that connects only to the member m, with the credentials of the target t.
func (fx *fixture) clientFor(t harness.Target, m *harness.Member) *clientv3.Client {
	fx.t.Helper()
	config := t.Config()
	config.Endpoints = []string{m.Endpoint()}
	c, err := clientv3.New(config)
	require.NoError(fx.t, err)
	fx.cleanups = append(fx.cleanups, func() { _ = c.Close() })
	return c
}
