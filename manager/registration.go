package manager

import (
	"errors"
	"fmt"
	"slices"
)

// Registration is the set of keys that a manager writes in every cluster, under one lease that it renews. The keys are
// deleted when the manager is closed, and expire if its process dies. The zero value registers nothing.
//
// The keys must fit into one transaction: by default, etcd allows 128.
//
// The lease outlives changes of the keys and of the target. Its default TTL and the three tries of each write are TiProxy's. Each write
// compares revisions, so a late one cannot undo a newer one. A key that another process has taken is never deleted. While etcd is full,
// dropped keys are still deleted, unless a new key has to be written first.
type Registration struct {
	// Keys are written once. A key that goes missing is written again within 2 s if the registration has up to three keys, and half a
	// second later for each further key, but at the next refresh at the latest. A key that another client has overwritten is written
	// again only at the next refresh (see Config.RefreshInterval), so that an old and a new process do not fight over it.
	Keys []KeyValue
	// Heartbeat is a key that is written every Config.RefreshInterval. Its value is the Unix time in nanoseconds, as text. Empty: none.
	Heartbeat string
}

// KeyValue is a key and its value.
type KeyValue struct{ Key, Value string }

func (r Registration) empty() bool { return len(r.Keys) == 0 && r.Heartbeat == "" }

func (r Registration) clone() Registration {
	return Registration{Keys: slices.Clone(r.Keys), Heartbeat: r.Heartbeat}
}

func (r Registration) same(other Registration) bool {
	return slices.Equal(r.Keys, other.Keys) && r.Heartbeat == other.Heartbeat
}

// allKeys returns the keys in the order of the registration, the heartbeat last; nil if there are none.
func (r Registration) allKeys() (keys []string) {
	for _, kv := range r.Keys {
		keys = append(keys, kv.Key)
	}
	if r.Heartbeat != "" {
		keys = append(keys, r.Heartbeat)
	}
	return keys
}

// name returns the key that names the registration in errors and log lines.
func (r Registration) name() string { return r.allKeys()[0] }

func (r Registration) validate() error {
	keys := r.allKeys()
	for i, key := range keys {
		switch {
		case key == "":
			return errors.New("a key of the registration is empty")
		case slices.Contains(keys[:i], key):
			return fmt.Errorf("key %q of the registration occurs twice", key)
		}
	}
	return nil
}
