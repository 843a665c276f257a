package main

import (
	"time"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/bound"
	"github.com/stormwatch/stormwatch/harness/etcdtest/contract"
	"github.com/stormwatch/stormwatch/manager/guard"

	"github.com/stormwatch/stormwatch/examples/discovery"
)

func entry(name, addr string) (key, value string) { return prefix + name, addr }

// startService starts the service for the harness. The ready-made tests of package contract and the scenarios both use it.
func startService(p contract.Process) (values func() []string, stop func() error, err error) {
	c := p.Config
	cluster := guard.Config{
		Endpoints: c.Endpoints, TLS: c.TLS, Username: c.Username, Password: c.Password, DialOptions: c.DialOptions, Logger: c.Logger,
	}
	s, err := discovery.Start(cluster, prefix, p.Addr, p.TTL)
	if err != nil {
		return nil, nil, err
	}
	return s.Addrs, s.Close, nil
}

// registered is the service as a candidate.
func registered() harness.Candidate {
	c := contract.NewCache("service", entry, startService)
	c.Summary = "a service with a guarded watch, and its own key under a lease"
	c.Timing = func(harness.ManagerTiming) harness.ManagerTiming {
		t := bound.Production().Manager // the service uses guard's default timeouts on every engine
		t.IdleUnreported = true
		t.LeaseTTL = 10 * time.Second // a TTL makes the harness check that the service keeps its key
		t.Refresh = t.LeaseTTL / 5
		return t
	}
	return c
}
