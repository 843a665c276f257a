package failover_test

import (
	"log"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/stormwatch/stormwatch/manager/failover"
)

// When a cluster has very many clients, each should probe less often, here every 10 s. manager/failover/README.md shows this call.
func Example_largeFleet() {
	config := clientv3.Config{Endpoints: []string{"etcd-0:2379", "etcd-1:2379", "etcd-2:2379"}}
	client, err := clientv3.New(failover.Protect(config, 10*time.Second))
	if err != nil {
		log.Fatal(err)
	}
	defer client.Close()
}
