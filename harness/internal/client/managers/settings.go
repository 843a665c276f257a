package managers

import (
	"context"
	"slices"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc"
	"google.golang.org/grpc/backoff"

	"github.com/stormwatch/stormwatch/harness/bound"
	"github.com/stormwatch/stormwatch/harness/internal/model/delivery"
	"github.com/stormwatch/stormwatch/harness/internal/model/runstate"
	"github.com/stormwatch/stormwatch/harness/record"
)

// This file has the settings of the etcd clients that the harness builds for the code under test.

// loginDialTimeout keeps a login from hanging forever on a member that has stopped applying entries. clientv3 also waits for a lease's
// first renewal for the DialTimeout plus a second, or for 5 s if there is no DialTimeout. So a shorter value would cost leases.
const loginDialTimeout = 4 * time.Second

// connectTimeout is gRPC's default time for one dial. Setting a backoff would otherwise replace it with the backoff's current pause.
const connectTimeout = 20 * time.Second

// Configure completes a configuration that has endpoints and credentials. It applies the user's own settings or, if own is nil, those that
// Stormwatch recommends: a keepalive, and a cap on gRPC's pause between two dials.
func Configure(config clientv3.Config, own func(*clientv3.Config), t bound.Timing) clientv3.Config {
	if config.Username != "" {
		config.DialTimeout = loginDialTimeout
	}
	if own != nil {
		own(&config)
		return config
	}

	config.DialKeepAliveTime, config.DialKeepAliveTimeout = bound.PingTime, bound.PingTimeout
	// gRPC pings at most every 10 s, so only the timeout can follow a shorter Timing.KeepAlive. For example, 11 s gives a timeout of 1 s.
	if timeout := t.KeepAlive - bound.PingTime; timeout > 0 {
		config.DialKeepAliveTimeout = min(timeout, bound.PingTimeout)
	}

	pauses := backoff.DefaultConfig
	pauses.MaxDelay = time.Duration(float64(min(t.BackoffCap, bound.Production().BackoffCap)) / (1 + pauses.Jitter))
	pauses.BaseDelay = min(pauses.BaseDelay, pauses.MaxDelay)
	params := grpc.ConnectParams{Backoff: pauses, MinConnectTimeout: connectTimeout}
	config.DialOptions = append(slices.Clip(config.DialOptions), grpc.WithConnectParams(params))
	return config
}

// Connect creates a client. With a password, that blocks until a member answers, and fails when ctx ends or the timeout has passed. Neither
// affects the finished client, which the code may still need in order to revoke a lease while it stops.
func Connect(ctx context.Context, config clientv3.Config, timeout time.Duration) (*clientv3.Client, error) {
	if config.Username == "" {
		return clientv3.New(config)
	}

	ctx, endLogin := context.WithTimeout(ctx, timeout)
	defer endLogin()
	var cancel context.CancelFunc
	config.Context, cancel = context.WithCancel(context.Background())
	detach := context.AfterFunc(ctx, cancel)
	client, err := clientv3.New(config)
	if !detach() {
		if err == nil {
			_ = client.Close()
		}
		return nil, ctx.Err()
	}
	return client, err
}

// noteRecommendedSettings says that the user's own client settings were not tested, if the recommended ones may have saved this run.
func (m *Manager) noteRecommendedSettings() {
	if !m.caps.HasRecommendedSettings {
		return
	}
	endedByPing := func(c delivery.Connection) bool {
		return slices.ContainsFunc(c.Pings, func(at time.Duration) bool {
			waited := c.Closed - at
			return time.Second <= waited && waited <= bound.PingTimeout+time.Second
		})
	}
	usedKeepalive := runstate.FromRecord(m.Recorder, func(r *record.Record) bool { return slices.ContainsFunc(r.Connections, endedByPing) })
	if m.Number == 1 && (usedKeepalive || m.group.Backoff) {
		m.NoteUntested(runstate.Start, "your service's settings of its etcd client: the client that your code receives has a keepalive "+
			"and a cap on its backoff, which clientv3 lacks by default; put your own settings into the candidate's field Client")
	}
}
