package contracts

import (
	"testing"

	"github.com/zeromicro/go-zero/core/discov"

	"github.com/stormwatch/stormwatch/harness/etcdtest"
	"github.com/stormwatch/stormwatch/harness/etcdtest/contract"
)

// go-zero keeps its clients in global variables, so each run needs its own process.
var isolated = etcdtest.Options{Isolate: true}

func TestGoZeroSubscriber(t *testing.T) {
	if matchesRecord(t) {
		return
	}
	contract.TestCache(t, plainEntry, goZeroSubscriber,
		contract.Options{Known: "stops start compaction long-outage bursts hung-leader", Chaos: isolated})
}

func goZeroSubscriber(p contract.Process) (values func() []string, stop func() error, err error) {
	subscriber, err := discov.NewSubscriber(p.Endpoints, "/service")
	return subscriber.Values, noError(subscriber.Close), err
}

func TestGoZeroPublisher(t *testing.T) {
	if matchesRecord(t) {
		return
	}
	contract.TestRegistration(t, goZeroPublisher, contract.Options{Known: "stops no-leaks half-open hung-leader", Chaos: isolated})
}

func goZeroPublisher(p contract.Process) (stop func() error, err error) {
	publisher := discov.NewPublisher(p.Endpoints, "/service", p.Addr)
	return noError(publisher.Stop), publisher.KeepAlive()
}
