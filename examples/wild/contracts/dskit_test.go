package contracts

import (
	"fmt"
	"testing"
	"time"

	"github.com/go-kit/log"
	"github.com/grafana/dskit/kv/codec"
	dskitetcd "github.com/grafana/dskit/kv/etcd"

	"github.com/stormwatch/stormwatch/harness/etcdtest/contract"
)

func ringEntry(_, addr string) (key, value string) { return "/ring", addr }

func TestDskitWatchKey(t *testing.T) {
	if matchesRecord(t) {
		return
	}
	contract.TestCache(t, ringEntry, dskitWatchKey,
		contract.Options{Known: "no-leaks start compaction recovers isolated-member hung-leader"})
}

// dskitWatchKey reads the key and then watches it, as dskit's own ring does.
func dskitWatchKey(p contract.Process) (values func() []string, stop func() error, err error) {
	config := dskitetcd.Config{Endpoints: p.Endpoints, DialTimeout: 10 * time.Second, MaxRetries: 10} // the flags' defaults
	store, err := dskitetcd.New(config, codec.String{}, log.NewNopLogger())
	if err != nil {
		return nil, nil, err
	}
	var view contract.View
	publish := func(value any) bool {
		view.Replace(fmt.Sprint(value))
		return true
	}
	first, err := store.Get(p.Context, "/ring")
	publish(first)
	go store.WatchKey(p.Context, "/ring", publish)
	return view.Values, nil, err
}
