package contract

import (
	"fmt"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/stormwatch/stormwatch/harness/etcdtest/internal/chaos"
)

// A component that watches the wrong one of its keys notices when all are deleted at once. So keys-deleted also deletes them one by one.
// Only its owner knows which keys matter, so that gives only notes.

// mostDeletions bounds the keys that are deleted one by one.
const mostDeletions = 8

// leasedKeys returns the keys that are under the leases of an instance, sorted. The instance may be nil.
func (r *run) leasedKeys(i *instance) (keys []string) {
	if i == nil {
		return nil
	}
	all, err := r.direct.Get(r.t.Context(), "", clientv3.WithPrefix())
	if err != nil {
		return nil
	}

	for _, kv := range all.Kvs {
		if kv.Lease != 0 && r.observer.Ledger.Writer(kv.Lease) == i.number {
			keys = append(keys, string(kv.Key))
		}
	}
	return keys
}

// deleteEachKey deletes one key of an instance at a time, if it has several. owner returns that instance, or nil. react waits for its
// reaction, given a check that fails until the key is replaced.
func (r *run) deleteEachKey(owner func() *instance, react func(i *instance, key string, replaced check)) {
	r.violate(noFlood, r.noFlood())
	r.require(nil)

	i := owner()
	count := len(r.leasedKeys(i))
	if count < 2 {
		return
	}

	r.giveOnlyNotes("after a restart")
	n := 0
	for ; n < min(count, mostDeletions); n++ {
		// A new process has its keys in the same order, even if a replaced key gets another name.
		i.end(byKill)
		time.Sleep(2*r.TTL + 2*time.Second)
		r.start(i.number)
		time.Sleep(r.TTL)

		i = owner()
		keys := r.leasedKeys(i)
		if n >= len(keys) {
			break
		}

		r.giveOnlyNotes(fmt.Sprintf("if only %q is deleted", keys[n]))
		r.observer.ScriptDeletion(r.etcd.Cluster(), keys[n])
		react(i, keys[n], func() error {
			if len(r.leasedKeys(i)) < len(keys) {
				return failure(checkNotices, "the key is missing")
			}
			return nil
		})
	}

	if n < count {
		r.limit(keysDeleted, fmt.Sprintf("only %d of its %d keys were deleted one by one", n, count))
	}
}

func (r *registration) deleteEach() {
	newest := func() *instance {
		all := r.allInstances()
		i := all[len(all)-1]
		_ = r.wait(r.Within, chaos.EveryFault, r.listed(i)) // otherwise it has no keys to delete
		return i
	}

	r.deleteEachKey(newest, func(_ *instance, key string, replaced check) {
		if r.wait(r.Within, chaos.EveryFault, replaced) != nil {
			r.remark(keysDeleted, "if only %q is deleted, it does not put that key back", key)
		}
	})
}

func (c *contest) deleteEach() {
	winner := func() *instance {
		return c.leader(func(hasLeader check) { _ = c.wait(c.Within, chaos.EveryFault, hasLeader) })
	}

	c.deleteEachKey(winner, func(i *instance, key string, replaced check) {
		term := c.termOf(i)
		hasNoticed := func() error {
			if now := c.termOf(i); !now.active || now.count > term.count {
				return nil
			}
			return replaced()
		}
		if c.wait(c.Within, chaos.EveryFault, hasNoticed) == nil {
			return
		}

		effect := ""
		if c.atMostOne() != nil {
			effect = ", and there is a second " + c.role
		}
		c.remark(keysDeleted, "if only %q is deleted, the %s does not notice%s", key, c.role, effect)
	})
}

// termOf returns the present state of an instance's term.
func (c *contest) termOf(i *instance) term {
	c.look()
	c.model.Lock()
	defer c.model.Unlock()
	return i.term
}
