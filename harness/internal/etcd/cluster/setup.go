package cluster

import (
	"context"
	"fmt"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/stormwatch/stormwatch/harness/engine"
)

// setupState holds the keys and leases that existed after the user's setup command, except for the workload's Keys. It does not change once
// a manager has started.
type setupState struct {
	keys   map[string]bool
	leases map[clientv3.LeaseID]bool
}

// IsSetupKey reports whether a key was created by the user's setup command, and the workload has never put it.
func IsSetupKey(c *Cluster, key string) bool {
	c.ledger.mu.Lock()
	defer c.ledger.mu.Unlock()
	return c.isSetupKey(key)
}

// isSetupKey is [IsSetupKey] for a caller that holds c.ledger.mu.
func (c *Cluster) isSetupKey(key string) bool { return c.setup.keys[key] && !c.ledger.everPut[key] }

// keysPerPage is how many keys ProtectSetup reads with one request.
const keysPerPage = 1000

// ProtectSetup is called after the user's setup command. It keeps [Rewrite] from updating the keys that exist now, except for the
// workload's Keys, and keeps [Cluster.LoseLeases] from revoking the leases that exist now. A program may compare the revision of such a
// key, so even a put of the same value could disturb it. The values that the setup wrote are added to written, under "cluster/key".
func ProtectSetup(ctx context.Context, c *Cluster, written map[string]string) error {
	c.setup = setupState{keys: map[string]bool{}, leases: map[clientv3.LeaseID]bool{}}

	request := func(try func(context.Context, engine.Direct) error) error {
		ctx, cancel := context.WithTimeout(ctx, c.run.Bounds().LostLeader())
		defer cancel()
		return c.Ask(ctx, try)
	}

	page := &clientv3.GetResponse{More: true}
	for from := "\x00"; page.More; {
		err := request(func(ctx context.Context, d engine.Direct) (err error) {
			page, err = d.Get(ctx, from, clientv3.WithFromKey(), clientv3.WithLimit(keysPerPage))
			return err
		})
		if err != nil {
			return fmt.Errorf("list the keys of %s after the setup: %w", c, err)
		}

		for _, kv := range page.Kvs {
			key := string(kv.Key)
			if _, given := c.ledger.workload.Keys[key]; !given {
				c.setup.keys[key] = true
			}
			if value := string(kv.Value); value != c.ledger.workload.Keys[key] {
				written[c.name+"/"+key] = value
			}
			from = key + "\x00"
		}
	}

	var granted *clientv3.LeaseLeasesResponse
	err := request(func(ctx context.Context, d engine.Direct) (err error) {
		granted, err = d.Client.Leases(ctx)
		return err
	})
	if err != nil {
		return fmt.Errorf("list the leases of %s after the setup: %w", c, err)
	}

	for _, l := range granted.Leases {
		c.setup.leases[l.ID] = true
	}
	return nil
}
