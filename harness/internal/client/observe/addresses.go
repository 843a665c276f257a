package observe

import (
	"slices"
	"strings"

	"go.etcd.io/etcd/api/v3/mvccpb"

	"github.com/stormwatch/stormwatch/harness/internal/model/delivery"
	"github.com/stormwatch/stormwatch/harness/internal/model/request"
)

// Addresses finds the keys of a registration that have returned without the instance's address. If the first value of a key had the
// address, the value with which the key returns after a loss must have it too, or nobody can reach the instance. An instance is free to
// change the value of a key that it has not lost, for example to "draining". The zero value is ready to use.
type Addresses struct {
	// latest has the last key whose value had the address, or nil if the first value had none. Its index is the key's [request.Pattern],
	// because a key that is named after its lease returns under another name.
	latest  map[string]*mvccpb.KeyValue
	lacking []string
}

// Lacking returns the keys that have returned without addr, and have not had it since. keys are the instance's keys as they are now.
// Call it regularly from the instance's start on, so that it sees the first values.
func (a *Addresses) Lacking(addr string, keys []*mvccpb.KeyValue) []string {
	if a.latest == nil {
		a.latest = map[string]*mvccpb.KeyValue{}
	}
	hasAddr := func(kv *mvccpb.KeyValue) bool { return strings.Contains(string(kv.Value), addr) }
	for _, kv := range keys {
		latest, isKnown := a.latest[patternOf(kv)]
		if hasAddr(kv) && (!isKnown || latest != nil) {
			latest = kv
		}
		a.latest[patternOf(kv)] = latest
	}

	var lacking []string
	for _, kv := range keys {
		latest := a.latest[patternOf(kv)]
		if latest == nil || hasAddr(kv) {
			continue
		}
		isLatest := func(other *mvccpb.KeyValue) bool { return other.CreateRevision == latest.CreateRevision }
		hasReturned := kv.CreateRevision > latest.CreateRevision && !slices.ContainsFunc(keys, isLatest)
		// A later version proves nothing by itself, because the key may have had the address between two calls.
		neverHadAddr := kv.Version == 1 || slices.Contains(a.lacking, string(kv.Key))
		if hasReturned && neverHadAddr {
			lacking = append(lacking, string(kv.Key))
		}
	}
	a.lacking = lacking
	return lacking
}

func patternOf(kv *mvccpb.KeyValue) string {
	return request.Pattern(delivery.Range{Key: string(kv.Key)})
}
