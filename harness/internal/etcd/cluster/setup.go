package cluster

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/stormwatch/stormwatch/harness/internal/etcd/engine"
	"github.com/stormwatch/stormwatch/harness/internal/model/runstate"
	"github.com/stormwatch/stormwatch/harness/record"
)

// setupState holds the keys and leases that existed after the user's setup command, except for the workload's Keys. It does not change once
// a manager has started.
type setupState struct {
	keys   map[string]bool
	leases map[clientv3.LeaseID]bool
	// entries maps each entry of a view that the workload derives from one of the keys to that key.
	entries map[record.Subject]string
}

// IsSetupEntry reports whether an entry of a view comes from a key for which [IsSetupKey] holds.
func IsSetupEntry(c *Cluster, entry record.Subject) bool {
	return IsSetupKey(c, cmp.Or(c.setup.entries[entry], entry.Name))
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
	c.setup = setupState{keys: map[string]bool{}, leases: map[clientv3.LeaseID]bool{}, entries: map[record.Subject]string{}}

	request := func(try func(context.Context, engine.Direct) error) error {
		ctx, cancel := context.WithTimeout(ctx, c.run.Bounds().LostLeader())
		defer cancel()
		return c.Do(ctx, try)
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
				for entry := range c.ledger.workload.deriveFacts(map[string]string{key: string(kv.Value)}) {
					c.setup.entries[entry] = key
				}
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
	return c.awaitTemplates()
}

// awaitTemplates waits until the workload has written each key of its templates again. The setup may have overwritten such a key, and a
// program that read that value would be blamed for inventing it.
func (c *Cluster) awaitTemplates() error {
	since := c.run.Elapsed()
	for _, t := range c.ledger.workload.templates {
		isNew := func(commit record.Commit) bool {
			return commit.Cluster == c.name && commit.Subject == t.Subject() && commit.At > since
		}
		hasNew := func(r *record.Record) bool { return slices.ContainsFunc(r.Commits, isNew) }
		wasWritten := func() bool { return runstate.FromRecord(c.run.Recorder, hasNew) }
		if _, err := c.run.Await(c.run.Bounds().SteadyStateLimit(), wasWritten); err != nil {
			return err
		}
	}
	return nil
}
