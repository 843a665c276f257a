package main

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
	"google.golang.org/grpc"

	"github.com/stormwatch/stormwatch/examples/discovery"
	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/embedded"
	"github.com/stormwatch/stormwatch/harness/record"
	"github.com/stormwatch/stormwatch/harness/virtual"
)

// subscribe imitates a library function that creates its own client and accepts dial options.
func subscribe(ctx context.Context, endpoints []string, changed func(map[string]string, int64), options ...grpc.DialOption) error {
	client, err := clientv3.New(clientv3.Config{Endpoints: endpoints, DialOptions: options, Logger: zap.NewNop()})
	if err != nil {
		return err
	}
	defer client.Close()
	registry := discovery.New(client, prefix)
	registry.Changed = changed
	return registry.Run(ctx)
}

// subscriber returns the candidate of the plain client, with its adapter replaced by the given one.
func subscriber(adapter harness.Mirror) harness.Candidate {
	c := plain()
	c.New = adapter.New
	return c
}

func TestLibraryNeedsOnlyEndpoints(t *testing.T) {
	passesOn := harness.Mirror{FollowTarget: func(ctx context.Context, target harness.Target, publish func(harness.View)) error {
		changed := func(instances map[string]string, revision int64) { publish(view(instances, revision)) }
		return subscribe(ctx, target.Endpoints, changed, target.DialOptions...)
	}}
	endpointsOnly := harness.Mirror{FollowTarget: func(ctx context.Context, target harness.Target, publish func(harness.View)) error {
		return subscribe(ctx, target.Endpoints,
			func(instances map[string]string, revision int64) { publish(view(instances, revision)) })
	}}
	killed := catalogue().Scenarios[1]
	require.Equal(t, "leader-killed", killed.Name)
	harness.Run(t, virtual.New(t, 1), killed, subscriber(passesOn), harness.Options{Seed: 1})
	r := harness.Run(t, virtual.New(t, 1), killed, subscriber(endpointsOnly), harness.Options{Seed: 1})
	require.Equal(t, record.Passed, r.Outcome)
	harness.Run(t, embedded.Engine{}, killed, subscriber(endpointsOnly), harness.Options{Seed: 1})
}
