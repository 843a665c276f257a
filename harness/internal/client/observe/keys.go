package observe

import (
	"slices"

	"github.com/stormwatch/stormwatch/harness/record"
)

// RecordKeys records which required keys are missing from the cluster, if that has changed since the last call. own are the manager's keys,
// and others are the keys of other clients, which the manager must not delete. lackingAddr are the own keys that count as missing
// although they exist; see [Addresses].
func (o *Observer) RecordKeys(own, others, missing, lackingAddr []string) {
	if o.ended() {
		return
	}
	foreign := slices.DeleteFunc(slices.Clone(missing), func(key string) bool { return !slices.Contains(others, key) })
	missing = slices.DeleteFunc(slices.Concat(missing, lackingAddr), func(key string) bool { return !slices.Contains(own, key) })
	was := o.keys
	isUnchanged := was != nil && slices.Equal(missing, was.Missing) && slices.Equal(foreign, was.Foreign) &&
		slices.Equal(lackingAddr, was.LackingAddr)
	if isUnchanged || was == nil && len(own)+len(others) == 0 {
		return
	}
	o.keys = &record.Keys{Cluster: o.cluster, Own: len(own), Missing: missing, Foreign: foreign, LackingAddr: lackingAddr}
	o.recorder.Keys(*o.keys)
}
