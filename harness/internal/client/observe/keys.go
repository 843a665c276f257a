package observe

import (
	"slices"

	"github.com/stormwatch/stormwatch/harness/record"
)

// RecordKeys records which of the keys that must exist in the cluster are missing, the manager's own and others, if that has changed.
func (o *Observer) RecordKeys(own, others, missing []string) {
	if o.ended() {
		return
	}
	foreign := slices.DeleteFunc(slices.Clone(missing), func(key string) bool { return !slices.Contains(others, key) })
	missing = slices.DeleteFunc(slices.Clone(missing), func(key string) bool { return !slices.Contains(own, key) })
	was := o.keys
	if was == nil && len(own)+len(others) == 0 ||
		was != nil && slices.Equal(missing, was.Missing) && slices.Equal(foreign, was.Foreign) {
		return
	}
	o.keys = &record.Keys{Cluster: o.cluster, Own: len(own), Missing: missing, Foreign: foreign}
	o.recorder.Keys(*o.keys)
}
