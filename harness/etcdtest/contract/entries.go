package contract

import (
	"errors"
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/stormwatch/stormwatch/harness/etcdtest/internal/chaos"
)

type entryFunc = func(name, addr string) (key, value string)

func checkEntry(entry entryFunc) error {
	var key string
	if entry != nil {
		key, _ = entry("a", "10.0.9.9:1")
	}
	if key == "" {
		return errors.New(`entry is nil, or entry returns no key: want a key that the cache follows, such as "/services/" + name, and addr`)
	}
	return nil
}

// cache is the workload of TestCache. It writes the keys that the component follows, and remembers them in order to check what the
// component holds.
type cache struct {
	*run
	entry    entryFunc
	own      *instance
	addsOnly bool // a change writes a new key instead of overwriting the old one
	ports    atomic.Int64

	// run.model guards the following fields.
	states []*keyState // in the order of their first writes
	byKey  map[string]*keyState
	keys   map[string][]string // the keys of each name; a name has several if its key depends on the address
	parsed map[string][]string // the addresses found in each string that the component has returned
}

// keyState is the history of a key.
type keyState struct {
	key        string
	addr       string   // the current address; empty while the key is deleted
	addrs      []string // every address that the key has had
	wasDeleted bool
	// loadedBy is the component that was seen to hold the key's current value, or nil.
	loadedBy *component
}

func newCache(r *run, entry entryFunc) *cache {
	c := &cache{run: r, entry: entry, byKey: map[string]*keyState{}, keys: map[string][]string{}, parsed: map[string][]string{}}
	c.addsOnly = r.waives(follows) || r.profile.IgnoresChanges && r.promise != follows
	r.poll(c.look, steady)
	r.watchPerKey = true
	return c
}

func (c *cache) hasSeveralKeys() bool {
	a, _ := c.entry("a", "10.0.9.9:1")
	b, _ := c.entry("b", "10.0.9.9:2")
	return a != b
}

func (c *cache) newAddr() string { return fmt.Sprint("10.0.9.9:", 9_999+c.ports.Add(1)) }

// record returns the key and value that store addr under name, and from now on expects the cache to hold addr. The caller writes the key.
func (c *cache) record(name, addr string) (key, value string) {
	c.model.Lock()
	defer c.model.Unlock()
	key, value = c.entry(name, addr)
	if c.addsOnly && c.byKey[key] != nil {
		key, value = c.entry(fmt.Sprint(name, "v", len(c.states)), addr)
	}
	c.keys[name] = slices.Compact(append(c.keys[name], key))

	s := c.byKey[key]
	if s == nil {
		s = &keyState{key: key}
		c.byKey[key] = s
		c.states = append(c.states, s)
	}
	s.addr = addr
	s.addrs = append(s.addrs, addr)
	s.loadedBy = nil
	return key, value
}

func (c *cache) addrOf(name string) string {
	c.model.Lock()
	defer c.model.Unlock()
	return c.byKey[c.keys[name][0]].addr
}

// forget returns the keys of a name, and from now on expects the cache not to hold them. The caller deletes the keys. If the user has
// waived the promise "deletes", forget does nothing and returns nil.
func (c *cache) forget(name string) []string {
	if c.waives(deletes) {
		return nil
	}
	c.model.Lock()
	defer c.model.Unlock()
	c.deleted.Store(true)
	keys := c.keys[name]
	delete(c.keys, name)
	for _, key := range keys {
		c.byKey[key].addr = ""
		c.byKey[key].wasDeleted = true
	}
	return keys
}

func (c *cache) store(name, addr string) { c.etcd.Put(c.record(name, addr)) }

// put gives each name a new address.
func (c *cache) put(names ...string) {
	for _, name := range names {
		c.store(name, c.newAddr())
	}
}

func (c *cache) remove(names ...string) {
	for _, name := range names {
		for _, key := range c.forget(name) {
			c.etcd.Delete(key)
		}
	}
}

// content returns the set of addresses that a running cache holds.
func (c *cache) content(running *component) map[string]bool {
	values := running.values()
	c.model.Lock()
	defer c.model.Unlock()
	has := map[string]bool{}
	for _, value := range values {
		if _, ok := c.parsed[value]; !ok {
			c.parsed[value] = addrRE.FindAllString(value, -1)
		}
		for _, addr := range c.parsed[value] {
			has[addr] = true
		}
	}
	return has
}

func (s *keyState) isIn(content map[string]bool) bool {
	return slices.ContainsFunc(s.addrs, func(addr string) bool { return content[addr] })
}

func (c *cache) isCurrent() error {
	running := c.own.current.Load()
	if running == nil {
		return failure(checkWorks, "it has not started")
	}
	has := c.content(running)
	if len(has) > 0 {
		c.loaded.Store(true)
	}

	c.model.Lock()
	defer c.model.Unlock()
	extra := maps.Clone(has)
	for _, s := range c.states {
		if s.addr != "" && !has[s.addr] {
			return failure(checkWorks, "it lacks the current value of %q", s.key)
		}
		delete(extra, s.addr)
	}
	for _, s := range c.states {
		switch {
		case !s.isIn(extra):
		case s.addr == "":
			return failure(checkForgets, "it still has %q, which was deleted", s.key)
		default:
			return failure(checkWorks, "it still has an old value of %q", s.key)
		}
	}
	return nil
}

// look checks that no running cache has dropped a key that it had loaded and that has not changed since.
func (c *cache) look() {
	for _, i := range c.allInstances() {
		if running := i.current.Load(); running != nil {
			has := c.content(running)
			// Ignore the content if the test has begun to stop the cache meanwhile, because a cache may empty itself when it stops.
			if i.current.Load() == running {
				c.checkKept(running, has)
			}
		}
	}
}

// checkKept breaks the promise "steady" if the cache has lost an unchanged key. It accepts an older value, and ignores keys that were ever
// deleted, because a cache that starts its watch before its load may replay old events.
func (c *cache) checkKept(running *component, has map[string]bool) {
	c.model.Lock()
	defer c.model.Unlock()
	for _, s := range c.states {
		switch {
		case s.wasDeleted:
		case has[s.addr]:
			s.loadedBy = running
		case s.loadedBy == running && !s.isIn(has):
			s.loadedBy = nil
			c.violate(steady, failure(checkSteady, "it drops %q, which it had loaded and which has not changed", s.key))
		}
	}
}

// survey finds out whether the cache follows new keys and changed values when there are no faults.
func (c *cache) survey() (p chaos.Profile) {
	isFollowed := func(name string) bool {
		time.Sleep(time.Second)
		c.put(name)
		return c.wait(c.Within, nil, c.isCurrent) == nil
	}
	c.put("a")
	c.own = c.start(1)
	p.FollowsNewKeys = isFollowed("b") && isFollowed("c")
	p.IgnoresChanges = p.FollowsNewKeys && !isFollowed("a") && c.hasSeveralKeys()
	c.remarkOnNeighbour()
	c.limit(noLeaks, "only watches of the same keys were compared")
	return p
}

// remarkOnNeighbour writes a key just outside the cache's prefix, such as /services2/x for /services/. It adds a note to the results if the
// cache picks that key up.
func (c *cache) remarkOnNeighbour() {
	addr := c.newAddr()
	key, value := c.entry("x", addr)
	other, _ := c.entry("y", c.newAddr())
	prefix := key
	for prefix != "" && !strings.HasPrefix(other, prefix) {
		prefix, _ = path.Split(strings.TrimSuffix(prefix, "/"))
	}
	if len(prefix) < 2 {
		return
	}

	folder := strings.TrimSuffix(prefix, "/")
	key = folder + "2" + key[len(folder):]
	c.etcd.Put(key, value)
	time.Sleep(c.Within)
	if running := c.own.current.Load(); running != nil && c.content(running)[addr] {
		c.remark(follows, "it also takes in %q, which only begins like %q", key, prefix)
	}
}
