package managers

import (
	"maps"
	"slices"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/stormwatch/stormwatch/harness/internal/model/delivery"
)

// ReadPrefixes returns the sorted prefixes that any running manager has read or watched in any cluster. The empty prefix stands for all
// keys.
func (g *Group) ReadPrefixes() []string {
	var ranges []delivery.Range
	for _, m := range g.Running() {
		for _, c := range g.Clusters {
			ranges = append(ranges, QueryLog(m, c, readRanges)...)
		}
	}

	prefixes := map[string]bool{}
	for _, r := range ranges {
		switch {
		case r.Key <= "\x00" && r.End == "\x00":
			prefixes[""] = true
		case r.End == clientv3.GetPrefixRangeEnd(r.Key):
			prefixes[r.Key] = true
		}
	}

	return slices.Sorted(maps.Keys(prefixes))
}

// readRanges returns the key ranges that a client has requested, even if it read them only to answer a query from the harness.
func readRanges(l *delivery.Log) []delivery.Range {
	ranges := l.Requested()
	for _, u := range l.Updates {
		ranges = append(ranges, u.Range)
	}

	return ranges
}
