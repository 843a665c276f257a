package trials

import (
	"maps"
	"slices"

	"github.com/stormwatch/stormwatch/harness/internal/model/request"
	"github.com/stormwatch/stormwatch/harness/internal/model/trial"
	"github.com/stormwatch/stormwatch/harness/record"
)

// A healthy run lasts about 11 s, but a trial may last 75 s. Meanwhile a correct client may open a late watch, renew a long lease for the
// first time, or repeat a slow heartbeat. If the result of a trial depends on that, it is checked against one long run without a fault.

// measureLasting makes a run without a fault that lasts as long as a trial can. It returns false if that run has ended early.
func (s *series) measureLasting(b *baseline, prefix string) (Profile, bool) {
	var profile Profile
	run := &Run{Healthy: true, Profile: &profile, MinLength: b.profile.Length + max(RecoveryLimit, s.Limit)}
	s.run(Scenario{Clusters: b.clusters, Run: s.RunWithoutFault}, prefix+"lasting", run)
	return profile, profile.Setup != nil
}

// correctedProfile returns the profile with which a trial must be repeated, because the short healthy runs have misled it. It returns nil
// if the result r stands.
func (b *baseline) correctedProfile(r *Result, isVirtual bool) *Profile {
	t := trialOf(r)
	var excess []trial.Gap
	if r.Outcome == record.Failed {
		excess = slices.DeleteFunc(t.LastGaps(), func(g trial.Gap) bool { return !g.IsExcess() || g.Fact == trial.Leaders })
	}
	// Most clients write something once while they start. In real time, the long run for that would add over a minute.
	isWrite := t.HitAt > 0 && t.Kind.Class()&(request.Write|request.Swap) != 0
	mayBeHeartbeat := isWrite && (isVirtual || !t.AtStartup)
	mayHaveStopped := r.Outcome == record.Passed && mayBeHeartbeat && !t.Repeated && b.isOptionalWrite(t.Kind)
	if len(excess) == 0 && !mayHaveStopped {
		return nil
	}

	lasting, isMeasured := b.lasting()
	if !isMeasured {
		return nil
	}

	corrected := *b.profile
	corrected.Baseline = trial.Baseline{Least: maps.Clone(t.Least), Most: maps.Clone(t.Most)}
	for _, g := range excess {
		most, isLimited := lasting.Baseline.Most[g.Item]
		if !isLimited { // the count was still rising, and may rise further in a trial with two faults
			most = 2 * lasting.Last[g.Item]
		}
		if g.Has <= most {
			corrected.Baseline.Most[g.Item] = most
		}
	}
	for item, least := range lasting.Baseline.Least {
		if mayHaveStopped && isWriteOf(item, t.Kind) {
			corrected.Baseline.Least[item] = least
		}
	}

	if maps.Equal(corrected.Baseline.Least, t.Least) && maps.Equal(corrected.Baseline.Most, t.Most) {
		return nil
	}
	return &corrected
}

// isOptionalWrite reports whether the healthy runs have shown a kind of write, but too rarely to require it.
func (b *baseline) isOptionalWrite(kind request.Kind) bool {
	for item := range b.profile.Baseline.Least {
		if isWriteOf(item, kind) {
			return false
		}
	}
	return slices.ContainsFunc(b.profile.Sites, func(site trial.Site) bool { return site.Kind == kind })
}

func isWriteOf(item trial.Item, kind request.Kind) bool {
	return item.Fact == trial.Writes && item.Name == kind.Phrase()
}
