package managers

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sync/atomic"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc"
	"google.golang.org/grpc/backoff"
	"google.golang.org/grpc/stats"

	"github.com/stormwatch/stormwatch/harness/bound"
)

// This file has the settings of the etcd clients that the harness builds for the code under test.

// loginDialTimeout keeps a login from hanging forever on a member that has stopped applying entries. clientv3 also waits for a lease's
// first renewal for the DialTimeout plus a second, or for 5 s if there is no DialTimeout. So a shorter value would cost leases.
const loginDialTimeout = 4 * time.Second

// connectTimeout is gRPC's default time for one dial. Setting a backoff would otherwise replace it with the backoff's current pause.
const connectTimeout = 20 * time.Second

// ErrUnwrittenSettings means that the code under test has used a client whose settings [MarkUnwritten] has marked.
var ErrUnwrittenSettings = errors.New("write the function Client in stormwatch/main.go: it must apply the settings of your service's " +
	"etcd client")

// SettingsUse records whether the code under test has used settings that the user has not chosen, by making a request with them or by
// building a client from them. Code that builds its own client from the endpoints does neither.
type SettingsUse struct {
	Implicit  atomic.Bool // the user has given no settings, so the client had the recommended ones
	Unwritten atomic.Bool // the user's function has called [MarkUnwritten]
}

// Configure completes a configuration that has endpoints and credentials. It applies the user's own settings or, if own is nil, the
// recommended ones. Any use of settings that the user has not chosen is recorded in use, unless use is nil.
func Configure(config clientv3.Config, own func(*clientv3.Config), t bound.Timing, use *SettingsUse) clientv3.Config {
	if config.Username != "" {
		config.DialTimeout = loginDialTimeout
	}
	if own != nil {
		own(&config)
	} else {
		Recommend(&config, t)
	}

	switch {
	case use == nil:
	case own == nil:
		flagUse(&config, &use.Implicit)
	case slices.Contains(config.DialOptions, grpc.DialOption(unwrittenMark{})):
		flagUse(&config, &use.Unwritten)
	}
	return config
}

// Recommend applies the settings that Stormwatch recommends: a keepalive, and a cap on gRPC's pause between two dials.
func Recommend(config *clientv3.Config, t bound.Timing) {
	config.DialKeepAliveTime, config.DialKeepAliveTimeout = bound.PingTime, bound.PingTimeout
	// gRPC pings at most every 10 s, so only the timeout can follow a shorter Timing.KeepAlive. For example, 11 s gives a timeout of 1 s.
	if timeout := t.KeepAlive - bound.PingTime; timeout > 0 {
		config.DialKeepAliveTimeout = min(timeout, bound.PingTimeout)
	}

	pauses := backoff.DefaultConfig
	pauses.MaxDelay = time.Duration(float64(min(t.BackoffCap, bound.Production().BackoffCap)) / (1 + pauses.Jitter))
	pauses.BaseDelay = min(pauses.BaseDelay, pauses.MaxDelay)
	params := grpc.ConnectParams{Backoff: pauses, MinConnectTimeout: connectTimeout}
	addDialOption(config, grpc.WithConnectParams(params))
}

// MarkUnwritten marks a configuration as one whose settings the user has yet to write.
func MarkUnwritten(config *clientv3.Config) { addDialOption(config, unwrittenMark{}) }

type unwrittenMark struct{ grpc.EmptyDialOption }

func addDialOption(config *clientv3.Config, option grpc.DialOption) {
	config.DialOptions = append(slices.Clip(config.DialOptions), option)
}

// flagUse arranges that isUsed is set when the code under test uses config. The flag is in two fields, because code that builds a client
// from config may replace one of them, and still keep the keepalive.
func flagUse(config *clientv3.Config, isUsed *atomic.Bool) {
	addDialOption(config, grpc.WithStatsHandler(requestFlag{isUsed}))
	config.Context = creationFlag{cmp.Or(config.Context, context.Background()), isUsed}
}

// creationFlag is a context that sets a flag when clientv3.New derives a client's context from it.
type creationFlag struct {
	context.Context
	isSet *atomic.Bool
}

func (f creationFlag) Done() <-chan struct{} {
	f.isSet.Store(true)
	return f.Context.Done()
}

// requestFlag is a gRPC stats handler that sets a flag at each request. A login does not count, because clientv3 logs in even if the code
// never uses the client.
type requestFlag struct{ isSet *atomic.Bool }

func (f requestFlag) TagRPC(ctx context.Context, info *stats.RPCTagInfo) context.Context {
	if info.FullMethodName != pb.Auth_Authenticate_FullMethodName {
		f.isSet.Store(true)
	}
	return ctx
}

func (requestFlag) TagConn(ctx context.Context, _ *stats.ConnTagInfo) context.Context { return ctx }
func (requestFlag) HandleRPC(context.Context, stats.RPCStats)                         {}
func (requestFlag) HandleConn(context.Context, stats.ConnStats)                       {}

// Connect creates a client. With a password, that blocks until a member answers, and fails when ctx ends or the timeout has passed. Neither
// affects the finished client, which the code may still need in order to revoke a lease while it stops.
func Connect(ctx context.Context, config clientv3.Config, timeout time.Duration) (*clientv3.Client, error) {
	// The code under test may never use this client, so creating it must not count as a use of the settings.
	if flag, ok := config.Context.(creationFlag); ok {
		config.Context = flag.Context
	}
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
