package observe

import (
	"bytes"
	"slices"
	"strings"

	"go.etcd.io/etcd/api/v3/mvccpb"

	"github.com/stormwatch/stormwatch/harness/internal/model/delivery"
	"github.com/stormwatch/stormwatch/harness/internal/model/request"
)

// Addresses finds the keys of a registration that have returned without the instance's address. If the first value of a key had the
// address, the value with which the key returns after a loss must have it too, or nobody can reach the instance. An instance is free to
// change the value of a key that it has not lost, for example to "draining", and to restore that value after a loss. The zero value is
// ready to use.
type Addresses struct {
	// latest has the last key whose value was acceptable, or nil if the first value had no address. Its index is the key's
	// [request.Pattern], because a key that is named after its lease returns under another name.
	latest   map[string]*mvccpb.KeyValue
	patterns map[string]string // by key, because a pattern is expensive to compute
}

// Lacking returns the keys that have returned without addr, and have not had it since. keys are the instance's keys as they are now.
// Call it regularly from the instance's start on, so that it sees the first values.
func (a *Addresses) Lacking(addr string, keys []*mvccpb.KeyValue) (lacking []string) {
	if a.latest == nil {
		a.latest = map[string]*mvccpb.KeyValue{}
		a.patterns = map[string]string{}
	}

	for _, kv := range keys {
		pattern := a.patternOf(string(kv.Key))
		latest, isKnown := a.latest[pattern]
		hasAddr := strings.Contains(string(kv.Value), addr)
		switch {
		case latest == nil && (isKnown || !hasAddr):
			a.latest[pattern] = nil
		case hasAddr, bytes.Equal(kv.Value, latest.Value), kv.CreateRevision <= latest.CreateRevision, !isGone(latest, keys):
			a.latest[pattern] = kv
		default:
			lacking = append(lacking, string(kv.Key))
		}
	}
	return lacking
}

// isGone reports whether a key has been deleted, although it may have been created again.
func isGone(old *mvccpb.KeyValue, keys []*mvccpb.KeyValue) bool {
	return !slices.ContainsFunc(keys, func(kv *mvccpb.KeyValue) bool { return kv.CreateRevision == old.CreateRevision })
}

func (a *Addresses) patternOf(key string) string {
	if a.patterns[key] == "" {
		a.patterns[key] = request.Pattern(delivery.Range{Key: key})
	}
	return a.patterns[key]
}
