package main

import (
	"context"
	"fmt"
	"strings"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/stormwatch/stormwatch/fakes/services"
	"github.com/stormwatch/stormwatch/harness"
)

// deployments is a custom workload: each deployment updates two services at once, or removes one of them.
func deployments() *harness.Workload {
	return &harness.Workload{
		Name:     "deployments",
		Summary:  "Two services that are deployed together; one is occasionally removed.",
		Prefixes: []string{prefix},
		Kinds:    []harness.Kind{{Name: services.Instance, Every: 1}}, // one instance changes per load interval
		Facts:    facts,
		Programs: func() []harness.Program { return []harness.Program{{Name: "deployer", Run: deploy}} },
	}
}

// facts returns the entries that a view must contain, given all keys and their values.
func facts(values map[string]string) harness.Facts {
	all := harness.Facts{}
	for key, value := range values {
		all[service(key)] = value
	}
	return all
}

func service(key string) harness.Subject {
	return harness.Subject{Kind: services.Instance, Name: strings.TrimPrefix(key, prefix)}
}

// deploy writes to one cluster until ctx ends. The ledger records the commits that views must show.
func deploy(ctx context.Context, l *harness.Ledger) error {
	const api, web = prefix + "api", prefix + "web"
	pace := l.Pace()
	defer pace.End()
	for n := 1; pace.Next(ctx); n++ {
		version := fmt.Sprintf("version %d", l.Stamp())
		changes := []harness.Change{{Subject: service(api), Value: version}, {Subject: service(web), Value: version}}
		ops := []clientv3.Op{clientv3.OpPut(api, version), clientv3.OpPut(web, version)}
		if n%5 == 0 { // an empty value means deleted
			changes[1].Value, ops[1] = "", clientv3.OpDelete(web)
		}
		// This is one transaction: a view that shows half of it is wrong.
		if err := l.WriteTogether(ctx, changes, ops...); err != nil {
			return err
		}
	}
	return ctx.Err()
}
