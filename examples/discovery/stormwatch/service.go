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

// startService is the service's whole adapter, for the ready-made tests and for the scenarios.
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
		t := bound.Production().Manager // guard's defaults, on every engine
		t.IdleUnreported = true
		t.LeaseTTL = 10 * time.Second // so that it must keep a key
		t.Refresh = t.LeaseTTL / 5
		return t
	}
	return c
}
