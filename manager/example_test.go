package manager_test

import (
	"context"
	"log"
	"os"
	"os/signal"

	"github.com/stormwatch/stormwatch/manager"
)

// This example watches two etcd clusters until Ctrl-C. README.md has the "stormwatch lab" command that starts the clusters.
func Example() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt)
	defer stop()
	m, err := manager.New(manager.Config{
		Prefixes:     []string{"/services/"},
		Registration: manager.Registration{Keys: []manager.KeyValue{{Key: "/proxies/1", Value: "10.0.0.8:6000"}}},
		OnChange: func(cluster string, v manager.View) {
			log.Println(cluster, "healthy:", v.Healthy, "keys:", len(v.Prefixes["/services/"].Values))
		},
	})
	if err != nil {
		panic(err)
	}
	defer m.Close()
	if err := m.Apply(ctx, []manager.Target{
		{Cluster: "alpha", Endpoints: []string{"127.0.0.1:23791", "127.0.0.1:23792", "127.0.0.1:23793"}},
		{Cluster: "beta", Endpoints: []string{"127.0.0.1:23801", "127.0.0.1:23802", "127.0.0.1:23803"}},
	}); err != nil {
		panic(err)
	}
	<-ctx.Done()
}
