// Package failover makes an ordinary etcd client leave a member that hangs, lags or is cut off from its peers:
//
//	client, err := clientv3.New(failover.Protect(config))
//
// Such a member keeps its connections open and its watches silent, but it cannot complete a linearizable read. So the client probes each
// of its connections with one such read per second:
//
//	round       1    2    3    4    5
//	member A    ok   ok   ok   ok   ok
//	member B    ok   ok   ─ no answer ─►  the client leaves B
//
// Once A has answered three probes while B has answered none, B gets no new requests. Its watches, lease renewals and reads start again
// elsewhere. Writes and maintenance calls are never interrupted. If no member is better, nothing moves. While no connection answers, the
// client also tries new ones, since a load balancer may lead them to another member.
//
// A watch that moves after a compaction first gets one progress notification, which has no events. If its member has not reported progress
// up to the compaction, its stream waits for that member. After 30 intervals it moves anyway, and that watch ends with ErrCompacted. No
// event is lost or repeated, as long as etcd's progress is true.
//
// This folder can be copied into another module. It imports only clientv3 and what clientv3 requires. Its costs and limits are in
// docs/failover.md of Stormwatch's repository.
package failover

import (
	"os"
	"slices"
	"sync"
	"time"

	"go.etcd.io/etcd/client/pkg/v3/logutil"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
	"google.golang.org/grpc"
	"google.golang.org/grpc/backoff"
)

// Protect returns config with failover. Any number of clients can share the result. Call it after setting DialOptions and the logger.
//
// The optional interval is the time between two probes of a connection, from 100 ms to an hour. Zero means the default, one second. With
// any other value, or with several, clientv3.New returns an error.
func Protect(config clientv3.Config, interval ...time.Duration) clientv3.Config {
	policy := policyConfig{Intervals: interval}
	interceptor := interceptor{logger: sync.OnceValue(func() *zap.Logger { return loggerOf(config) })}

	defaults := []grpc.DialOption{reconnectWithin(2 * policy.interval())}
	required := []grpc.DialOption{
		grpc.WithDisableServiceConfig(), // clientv3's own selects round_robin
		grpc.WithDefaultServiceConfig(policy.serviceConfig()),
		grpc.WithChainUnaryInterceptor(interceptor.unary),
		grpc.WithChainStreamInterceptor(interceptor.stream),
	}
	config.DialOptions = slices.Concat(defaults, config.DialOptions, required)
	return config
}

// reconnectWithin shortens gRPC's longest pause between two dials. By default, a member that has come back may stay unused for two minutes.
func reconnectWithin(limit time.Duration) grpc.DialOption {
	params := grpc.ConnectParams{Backoff: backoff.DefaultConfig, MinConnectTimeout: 20 * time.Second} // gRPC's defaults
	limit = max(limit, params.Backoff.BaseDelay)
	params.Backoff.MaxDelay = min(limit, params.Backoff.MaxDelay)
	return grpc.WithConnectParams(params)
}

// loggerOf returns the logger that clientv3 uses with config.
func loggerOf(config clientv3.Config) *zap.Logger {
	if config.Logger != nil {
		return config.Logger
	}

	logConfig := config.LogConfig
	if logConfig == nil {
		defaults := logutil.DefaultZapLoggerConfig
		defaults.Level = zap.NewAtomicLevel()
		_ = defaults.Level.UnmarshalText([]byte(os.Getenv("ETCD_CLIENT_DEBUG"))) // any other value means info
		logConfig = &defaults
	}
	logger, err := logConfig.Build()
	if err != nil {
		return zap.NewNop() // clientv3.New reports this error
	}
	return logger
}
