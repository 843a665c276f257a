package check

import (
	"fmt"
	"slices"

	"github.com/stormwatch/stormwatch/harness/internal/model/delivery"
	"github.com/stormwatch/stormwatch/harness/internal/model/rule"
	"github.com/stormwatch/stormwatch/harness/record"
	"github.com/stormwatch/stormwatch/internal/format"
)

// overwrites returns a violation for each lost update: the manager wrote back the newest value of a key that it knew, without a comparison,
// although the workload had changed the key meanwhile. These cases do not count:
//
//   - The manager had already received a newer value, so it chose the old one on purpose.
//   - The manager keeps putting a value that it read once, as the owner of a key does.
//   - The manager takes locks. Those may protect the key from every real writer, but the workload does not take them.
func (t *tenure) overwrites() (wrong []violation) {
	log := t.DeliveryLog(t.cluster)
	if log == nil || len(log.Locks) > 0 {
		return nil
	}
	puts := slices.DeleteFunc(slices.Clone(log.WriteBacks), func(w delivery.WriteBack) bool { return w.Sent < t.From || w.Sent > t.To })
	edited, lost := editedKeys(puts), map[record.Commit]bool{}
	for _, put := range puts {
		if !edited[put.Key] {
			continue
		}
		since := t.commitsSinceBase(put)
		if len(since) < 2 {
			continue
		}
		base, next, newest := since[0], since[1], since[len(since)-1]
		received := log.First(delivery.Write{Key: put.Key, Revision: next.Revision, Begun: next.Begun})
		if newest.Value == "" || lost[newest] || received <= put.Sent {
			continue
		}
		lost[newest] = true
		topic := record.Topic{Key: put.Key, Since: put.Sent}
		wrong = append(wrong, violation{rule: rule.LostUpdate, cluster: t.cluster, at: put.Sent, topic: topic, text: fmt.Sprintf(
			"at %s it put an older value of %s over a newer one that it had not received, without a comparison\n"+
				"its put at revision %d was based on %s, but another client had written %s at revision %d",
			record.Stamp(put.Sent), format.Value(put.Key), put.Revision,
			format.Value(base.Value), format.Value(newest.Value), newest.Revision)})
	}
	return wrong
}

// editedKeys returns the keys that the manager updates by read-modify-write. It recognizes them by three consecutive puts that were each
// based on a different value than the put before.
func editedKeys(puts []delivery.WriteBack) map[string]bool {
	edited, last, streak := map[string]bool{}, map[string]string{}, map[string]int{}
	for _, put := range puts {
		if put.Base == last[put.Key] {
			streak[put.Key] = 0
		}
		streak[put.Key]++
		last[put.Key], edited[put.Key] = put.Base, edited[put.Key] || streak[put.Key] >= 3
	}
	return edited
}

// commitsSinceBase returns the commits of the key that preceded a put, starting with the commit whose value the put was based on. It
// returns nil if the cluster was restored after that commit, because revisions cannot be compared across a restore.
func (t *tenure) commitsSinceBase(put delivery.WriteBack) (since []record.Commit) {
	history := t.History(t.cluster, put.Sent)
	for _, c := range t.Commits {
		isOfKey := c.Cluster == t.cluster && c.Subject.Name == put.Key && c.History == history
		before := isOfKey && 0 < c.Revision && c.Revision < put.Revision
		if before && (since != nil || c.Value == put.Base) {
			since = append(since, c)
		}
	}
	return since
}
