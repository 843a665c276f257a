package delivery

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"go.etcd.io/etcd/api/v3/version"
)

// EndpointsHint is the advice for a program that does not know where etcd is.
const EndpointsHint = "Pass it {alpha} for URLs, or {alpha.hosts} for host:port"

// KeysHint is the advice for a program that finds no keys.
const KeysHint = "Add keys with --keys FILE, which takes the output of etcdctl get --prefix PREFIX -w json"

// Requested returns the ranges that the client has watched or read. A range may appear several times.
func (l *Log) Requested() []Range {
	ranges := l.Followed()
	for r := range l.reads {
		ranges = append(ranges, r.Range)
	}
	return ranges
}

// RecordDeletionWatch records that etcd has created a watch that filters out puts. The manager does not count as following that range,
// because the harness tests a watch with puts.
func (l *Log) RecordDeletionWatch(keys Range) {
	if !slices.Contains(l.DeletionWatches, keys) {
		l.DeletionWatches = append(l.DeletionWatches, keys)
	}
}

// WatchesOnlyDeletions reports whether the manager has a watch that filters out puts, and nothing else that the harness might judge or
// that the user could correct.
func (l *Log) WatchesOnlyDeletions() bool {
	return len(l.DeletionWatches) > 0 && len(l.Follows)+len(l.Refusals)+len(l.UnrenewedKeys()) == 0
}

// DialedMembers returns the members that the client has tried to connect to.
func (l *Log) DialedMembers() []string { return slices.Collect(maps.Keys(l.used)) }

// Refusal describes a request that etcd cannot serve or has refused. It is empty if there was none.
func (l *Log) Refusal() string {
	switch {
	case slices.Contains(l.unknownCalls, V2) && l.Heard == 0:
		return fmt.Sprintf("it calls %s, and etcd %s has no v2 API", V2, version.Cluster(version.Version))
	case len(l.Refusals) > 0:
		return fmt.Sprintf("etcd has refused its %s request: %s", l.Refusals[0].Method, l.Refusals[0].Why)
	}
	return ""
}

// NotJudgedReason explains why a manager cannot be judged if it neither follows a key that gets updates nor maintains a key. flag is advice
// for the user of a program, usually a flag to add. barred reports whether the harness refuses connections to a member.
func (l *Log) NotJudgedReason(barred func(member string) bool) (why, flag string) {
	if slices.Contains(l.unknownCalls, V2) && l.Heard == 0 {
		return l.Refusal(), "Switch it to the v3 API"
	}
	why, flag = l.missingEvidence(barred)
	if len(l.unknownCalls) > 0 {
		why += "; Stormwatch does not read its calls to " + strings.Join(slices.Sorted(slices.Values(l.unknownCalls)), ", ")
	}
	return why, flag
}

// missingEvidence returns the reason and the advice for [Log.NotJudgedReason], based on the calls that the log has decoded.
func (l *Log) missingEvidence(barred func(member string) bool) (why, flag string) {
	const probeHint = "If it reads on demand, add --probe with a command that sends it a request"
	read, dialed := l.Requested(), l.DialedMembers()
	switch unrenewed := l.UnrenewedKeys(); {
	case len(dialed) == 0:
		return "it has not connected to etcd", EndpointsHint + ". " + probeHint
	case len(dialed) == 1 && barred(dialed[0]):
		return "it has tried only one endpoint, which the scenario had closed", "If it uses only one endpoint, add --one-endpoint"
	case len(l.Refusals) > 0:
		return l.Refusal(), "Fix the refused request first"
	case len(l.Follows) > 0:
		return "it follows " + List(l.Followed()) + ", where there is no key without a lease that could be updated", KeysHint
	case len(unrenewed) > 0:
		return fmt.Sprintf("it has put %s under a lease that it does not renew", Range{Key: unrenewed[0]}),
			"If it renews its lease later, raise --ready-within"
	case l.WatchesOnlyDeletions():
		return "it watches only the deletions in " + List(l.DeletionWatches) + ", and Stormwatch tests a watch with puts",
			"Add --probe with a command that shows whether it works"
	case len(read) > 0:
		return "it has read " + List(read) + ", but neither watches nor polls it",
			probeHint + "; if it polls slowly, give the interval with --poll"
	}
	return "it has read no range of keys (counts and selections are ignored)", probeHint
}
