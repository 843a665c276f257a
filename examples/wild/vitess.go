package main

import (
	"context"
	"net/url"
	"strings"
	"sync"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"vitess.io/vitess/go/vt/topo/etcd2topo"

	"github.com/stormwatch/stormwatch/fakes/lock"
	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/bound"
)

// vitess competes for a leadership as Vitess' own processes do.
func vitess() harness.Candidate {
	elections := *lock.Workload()
	elections.Name, elections.Summary = "elections", "A leadership below the prefix that Vitess uses, and jobs that workers hold."
	elections.SetLocks(harness.Lock{
		Subject: harness.Subject{Kind: lock.Leadership, Name: "scheduler"}, Prefix: "/vitess/elections/scheduler/locks/",
	})
	c := harness.NewOwner("vitess-election", harness.Mirror{Own: lead}, &elections)
	c.Summary = "vitess.io/vitess/go/vt/topo/etcd2topo, WaitForLeadership"
	c.NoCredentials = true
	c.Timing = func(bound.Manager) bound.Manager { return bound.Manager{LeaseTTL: 30 * time.Second} }
	return c
}

// lead waits for the leadership, and holds it until the context returned by WaitForLeadership ends.
func lead(ctx context.Context, client *clientv3.Client, _ harness.Lock, owns func(bool)) error {
	var members []string
	for _, endpoint := range client.Endpoints() {
		at, err := url.Parse(endpoint)
		if err != nil {
			return err
		}
		members = append(members, at.Host)
	}
	server, err := etcd2topo.NewServerWithOpts(strings.Join(members, ","), "/vitess", "", "", "")
	if err != nil {
		return err
	}
	defer server.Close()
	participation, err := server.NewLeaderParticipation("scheduler", "manager")
	if err != nil {
		return err
	}
	stop := sync.OnceFunc(participation.Stop)
	defer stop()
	context.AfterFunc(ctx, stop)
	leadership, err := participation.WaitForLeadership()
	if err != nil {
		return err
	}
	owns(true)
	<-leadership.Done()
	return nil
}
