package main

import (
	"testing"

	"github.com/stormwatch/stormwatch/harness/etcdtest/contract"
	"github.com/stormwatch/stormwatch/scenarios"
)

func TestServicePassesCatalogue(t *testing.T) {
	scenarios.Test(t, registered())
}

func TestServiceAsCache(t *testing.T) {
	contract.TestCache(t, entry, startService)
}

func TestServiceAsRegistration(t *testing.T) {
	contract.TestRegistration(t, func(p contract.Process) (stop func() error, err error) {
		_, stop, err = startService(p)
		return stop, err
	})
}
