package contract

import (
	"fmt"
	"maps"
	"slices"
)

type entryFunc = func(name, addr string) (key, value string)

// cache writes the entries that a cache follows, and knows what it should have.
type cache struct {
	*run
	entry entryFunc
	own   *instance

	addrs   map[string]string   // by key: what etcd has
	keys    map[string][]string // by name; several if the key depends on the address
	written map[string]string   // the last key of each address that was ever written
}

func newCache(r *run, entry entryFunc) *cache {
	return &cache{run: r, entry: entry, addrs: map[string]string{}, keys: map[string][]string{}, written: map[string]string{}}
}

func (c *cache) hasSeveralKeys() bool {
	a, _ := c.entry("a", "10.0.9.9:1")
	b, _ := c.entry("b", "10.0.9.9:2")
	return a != b
}

func (c *cache) newAddr() string { return fmt.Sprint("10.0.9.9:", 10_000+len(c.written)) }

func (c *cache) addrOf(name string) string { return c.addrs[c.keys[name][0]] }

// record returns an entry to write, and expects it from now on.
func (c *cache) record(name, addr string) (key, value string) {
	key, value = c.entry(name, addr)
	c.addrs[key] = addr
	c.written[addr] = key
	c.keys[name] = slices.Compact(append(c.keys[name], key))
	return key, value
}

// forget returns the keys to delete for a name, and expects them to be gone. There are none if the test waives deletions.
func (c *cache) forget(name string) []string {
	if c.waives(deletes) {
		return nil
	}
	c.deleted.Store(true)
	keys := c.keys[name]
	delete(c.keys, name)
	for _, key := range keys {
		delete(c.addrs, key)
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

func addrsOf(c *component) map[string]bool {
	addrs := map[string]bool{}
	for _, value := range c.values() {
		for _, addr := range addrRE.FindAllString(value, -1) {
			addrs[addr] = true
		}
	}
	return addrs
}

func (c *cache) isCurrent() error {
	running := c.own.current.Load()
	if running == nil {
		return failure(checkWorks, "it has not started")
	}

	has := addrsOf(running)
	if len(has) > 0 {
		c.loaded.Store(true)
	}
	extra := maps.Clone(has)
	for _, key := range slices.Sorted(maps.Keys(c.addrs)) {
		if !has[c.addrs[key]] {
			return failure(checkWorks, "it lacks the current value of %q", key)
		}
		delete(extra, c.addrs[key])
	}
	for _, addr := range slices.Sorted(maps.Keys(extra)) {
		switch key, ours := c.written[addr]; {
		case !ours:
		case c.addrs[key] == "":
			return failure(checkForgets, "it still has %q, which was deleted", key)
		default:
			return failure(checkWorks, "it still has an old value of %q", key)
		}
	}
	return nil
}
