package contract

import (
	"fmt"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/stormwatch/stormwatch/harness/etcdtest/internal/chaos"
)

// A component with several keys may watch the wrong one, and still notice when all of them are deleted at once. So the test of the promise
// keys-deleted also deletes them one by one. Only the component's author knows which keys matter, so this step adds notes to the results
// and never fails the test.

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

// deleteEachKey deletes the leased keys of an instance one at a time, if it has several, and restarts the instance before each deletion.
// owner returns the instance to test, or nil. react waits for the instance's reaction, and gets a check that fails until the key has been
// replaced.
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
		// Restart the instance, so that n selects the right key. A fresh process has its keys in the same order, whereas a key that was put
		// back may have another name and sort elsewhere.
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
		// If the instance does not register in time, it has no keys to delete, which deleteEachKey handles.
		_ = r.wait(r.Within, chaos.EveryFault, r.listed(i))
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

// termOf returns an instance's latest term as the leader or lock holder, after bringing it up to date.
func (c *contest) termOf(i *instance) term {
	c.look()
	c.model.Lock()
	defer c.model.Unlock()
	return i.term
}
