package observe

import (
	"slices"

	"github.com/stormwatch/stormwatch/harness/record"
)

// RecordKeys records which required keys are missing from the cluster, if that has changed since the last call. own are the manager's keys,
// and others are the keys of other clients, which the manager must not delete.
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
