package schedule

import (
	"slices"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/record"
)

// Every pairInterval-th seed begins with a reload that makes one of the pairs of changes in [record.ReloadPairs].
const pairInterval = 10

// beginsWithReloadPair is true for every tenth seed, none of which is a trial or begins with a stale member.
func beginsWithReloadPair(seed uint64) bool { return seed%pairInterval == 8 }

// drawReloadPair draws a reload that changes two clusters and leaves a third unchanged. Successive seeds take the pairs of changes in turn.
// Afterwards the manager manages all clusters again, for the incidents that follow. Nothing is drawn for a program that cannot be reloaded.
func (d *drawer) drawReloadPair() {
	if len(d.space.FixedClusters) > 0 {
		return
	}
	d.limit = d.at + 2*d.space.timing().LeaseTTL
	for _, name := range clusterNames[len(d.s.Clusters):] {
		d.s.Clusters = append(d.s.Clusters, harness.Spec{Name: name, Members: 1})
	}

	pairs := record.ReloadPairs()
	pair := pairs[d.seed/pairInterval%uint64(len(pairs))]
	names := d.shuffled()
	kinds := slices.Insert(pair[:], d.IntN(len(names)), record.ReloadKeeps)
	applyWithout := func(kind record.ReloadKind) {
		var managed []string
		for i, name := range names {
			if kinds[i] != kind {
				managed = append(managed, name)
			}
		}
		d.add(d.at, 0, Apply{Names: managed})
		d.at += d.lengthOf(spanRecovery)
	}

	if slices.Contains(kinds, record.ReloadAdds) {
		applyWithout(record.ReloadAdds)
	}

	for i, name := range names {
		switch kinds[i] {
		case record.ReloadChangesEndpoints:
			d.inject(d.at, 0, "AddMember", name, "")
		case record.ReloadChangesLogin:
			d.inject(d.at, 0, "ChangePassword", name, "")
		}
	}
	d.at += d.gap()
	applyWithout(record.ReloadRemoves)

	if slices.Contains(kinds, record.ReloadRemoves) {
		d.reloadAndSettle()
	}
}
