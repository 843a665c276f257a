package main

import (
	"github.com/stormwatch/stormwatch/fakes/flawed"
	"github.com/stormwatch/stormwatch/harness"
)

// concurrencyOwners holds a lock with concurrency.Mutex and a leadership with Election.Campaign, each until Session.Done. It reuses an
// adapter from the main catalogue, which keeps it as an example of a manager that must fail.
func concurrencyOwners() harness.Candidate {
	c := flawed.ConcurrencyOwner()
	c.Name, c.Summary, c.Caught = "concurrency-owners", "go.etcd.io/etcd/client/v3/concurrency, Mutex and Election.Campaign", ""
	return c
}
