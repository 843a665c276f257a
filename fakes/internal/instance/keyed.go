package instance

import (
	"fmt"
	"strings"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/stormwatch/stormwatch/harness"
)

// swapPeriod is the number of load intervals between swaps.
const swapPeriod = 12

// KeyedKind is a kind of view entry, together with the prefix of its keys.
type KeyedKind struct{ Name, Prefix string }

// Facts returns one view entry for each key under the prefix that has a non-empty value.
func (k KeyedKind) Facts(values map[string]string) harness.Facts {
	facts := make(harness.Facts, len(values))
	for key, value := range values {
		if name, ok := strings.CutPrefix(key, k.Prefix); ok && value != "" {
			facts[k.subject(name)] = value
		}
	}
	return facts
}

func (k KeyedKind) subject(name string) harness.Subject {
	return harness.Subject{Kind: k.Name, Name: name}
}

// announce returns a new value that names the announcer, and the operation that writes it.
func (k KeyedKind) announce(name, who string, stamp int64, options ...clientv3.OpOption) (string, []clientv3.Op) {
	value := fmt.Sprintf("%s since %d", who, stamp)
	return value, []clientv3.Op{clientv3.OpPut(k.Prefix+name, value, options...)}
}

func (k KeyedKind) withdraw(name string) []clientv3.Op {
	return []clientv3.Op{clientv3.OpDelete(k.Prefix + name)}
}

// Put returns a change that gives the entry called name a new value, and the operation that writes it.
func (k KeyedKind) Put(name, who string, stamp int64) (harness.Change, clientv3.Op) {
	value, ops := k.announce(name, who, stamp)
	return harness.Change{Subject: k.subject(name), Value: value}, ops[0]
}

// Announcer returns a program that keeps the entry called name in etcd under a lease. inst sets how often it changes or disappears.
func (k KeyedKind) Announcer(name, who string, inst Instance) harness.Program {
	inst.Subject, inst.Withdraw = k.subject(name), k.withdraw(name)
	inst.Announce = func(stamp int64, lease clientv3.LeaseID) (string, []clientv3.Op) {
		return k.announce(name, who, stamp, clientv3.WithLease(lease))
	}
	return harness.Program{Name: k.Name + " " + name, Run: inst.Run}
}

// Swapper returns a program that alternates between two entries, deleting one and writing the other in a single transaction.
func (k KeyedKind) Swapper(one, other, who string) harness.Program {
	names := [2]string{one, other}
	swap := Swap{
		Subjects: [2]harness.Subject{k.subject(one), k.subject(other)},
		Announce: func(index int, stamp int64) (string, []clientv3.Op) { return k.announce(names[index], who, stamp) },
		Withdraw: func(index int) []clientv3.Op { return k.withdraw(names[index]) },
		Period:   swapPeriod,
	}
	return harness.Program{Name: fmt.Sprintf("operator of %s and %s", one, other), Run: swap.Run}
}
