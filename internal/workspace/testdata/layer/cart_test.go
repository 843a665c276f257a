package cart

import (
	"bytes"
	"encoding/json"
	"sync"
	"testing"
	"time"

	"github.com/stormwatch/stormwatch/harness/etcdtest"
)

func TestMutex(t *testing.T) {
	etcdtest.Chaos(t, func(t *testing.T, etcd *etcdtest.Cluster) {
		var mu sync.Mutex
		client := etcd.Client()
		write := func() {
			mu.Lock()
			defer mu.Unlock()
			time.Sleep(time.Second)
			_, _ = client.Put(t.Context(), "/cart", source)
		}
		etcd.Race(write, write)
	}, etcdtest.Options{Runs: 5, Strict: true, Isolate: true})
}

func TestSpin(t *testing.T) {
	etcdtest.Run(t, func(*testing.T, *etcdtest.Cluster) {
		document := bytes.Repeat([]byte(" "), 1000)
		for began := time.Now(); time.Since(began) == 0; {
			_ = json.Valid(document)
		}
	})
}
