// Package services has the workloads that a typical service follows. [Workload] is a service registry, in which instances come and go, and
// announce their addresses under leases, below one prefix. [Documents] is a configuration store with large values.
package services

import (
	"github.com/stormwatch/stormwatch/fakes/internal/instance"
	"github.com/stormwatch/stormwatch/harness"
)

// Instance is the kind of this workload's view entries. Each is a service instance with a name such as "orders/1", and has the value of its
// key.
const Instance = "instance"

// instances have keys of the form /services/<service>/<instance>.
var instances = instance.KeyedKind{Name: Instance, Prefix: "/services/"}

// Workload returns the services workload. It has one instance that announces a new value at each load interval, one that never changes, two
// that come and go, two that an operator swaps in one transaction, and another client's key, which the manager must not touch.
func Workload() *harness.Workload {
	return &harness.Workload{
		Name:     "services",
		Summary:  "Service instances that come and go, registering their addresses under leases, and another client's key.",
		Kinds:    []harness.Kind{{Name: Instance, Every: 1}},
		Prefixes: []string{instances.Prefix},
		Facts:    instances.Facts,
		Programs: programs,
	}
}

func programs() []harness.Program {
	return []harness.Program{
		instances.Announcer("orders/1", "127.0.11.1:8080", instance.Instance{Updates: true}),
		instances.Announcer("orders/2", "127.0.11.2:8080", instance.Instance{}),
		instances.Announcer("orders/3", "127.0.11.3:8080", instance.Instance{Period: 6}),
		instances.Announcer("billing/1", "127.0.12.1:8080", instance.Instance{Period: 10}),
		instances.Swapper("search/blue", "search/green", "127.0.13.1:8080"),
		{Name: "neighbour", Run: instance.Neighbour(map[string]string{"/owners/neighbour": "not yours"})},
	}
}
