package contracts

import (
	"context"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"vitess.io/vitess/go/vt/topo/etcd2topo"

	"github.com/stormwatch/stormwatch/harness/etcdtest/contract"
)

func TestVitessElection(t *testing.T) {
	if matchesRecord(t) {
		return
	}
	contract.TestElection(t, func(p contract.Process) (leads func() bool, stop func() error, err error) {
		server, err := etcd2topo.NewServerWithOpts(strings.Join(hostsOf(p.Endpoints), ","), "/vitess", "", "", "")
		if err != nil {
			return nil, nil, err
		}
		participation, _ := server.NewLeaderParticipation("scheduler", p.Addr) // This call only fills a struct, and cannot fail.
		var leading atomic.Bool
		var waiting sync.WaitGroup
		waiting.Go(func() {
			term, err := participation.WaitForLeadership()
			p.Fail(err)
			if err == nil {
				leading.Store(true)
				context.AfterFunc(term, func() { leading.Store(false) })
			}
		})
		return leading.Load, noError(participation.Stop, waiting.Wait, server.Close), nil
	}, contract.Options{TTL: 30 * time.Second, Known: "no-flood steps-down expired-waiter keys-deleted hung-leader half-open"})
}
