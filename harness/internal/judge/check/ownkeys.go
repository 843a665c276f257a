package check

import (
	"fmt"
	"slices"
	"time"

	"github.com/stormwatch/stormwatch/harness/internal/model/delivery"
	"github.com/stormwatch/stormwatch/harness/internal/model/rule"
	"github.com/stormwatch/stormwatch/harness/record"
	"github.com/stormwatch/stormwatch/internal/format"
)

// OwnKeys requires that the keys that a manager maintains, such as its registration, exist in every cluster that it can reach. It also
// requires that the manager does not delete the keys of other clients. The rules are:
//
//   - An own key must not disappear while the cluster is healthy. The manager must renew its lease in time, and must not delete another
//     manager's keys when it closes. This rule applies only in virtual time, because in real time a scheduling delay can cost a lease.
//   - A missing key must return in time. At startup the limit is [bound.Bounds.Start]. Later it is the time for one attempt to write the
//     key. If a fault deleted the key or prevented the renewal of its lease, the manager is not notified, so it also gets the time until
//     its next refresh. The clock restarts after the manager's startup, after an outage, and after each period in which it may be
//     recovering.
//   - A key whose first value had the manager's address counts as missing while it is back without that address.
//   - If the user has set a limit, a missing key must also return within that limit; see userlimit.go.
//   - A key of another client must never be missing.
//
// Each key is judged separately. [Leaks] checks that the keys are gone after Close.
type OwnKeys struct{}

// Name is "own keys".
func (OwnKeys) Name() string { return rule.OwnKeys }

// judge compares how long keys were missing with what is allowed.
func (o OwnKeys) judge(m *manager) []record.Verdict {
	if len(m.Keys) == 0 && len(m.Scenario.KeptKeys) == 0 {
		return only(skipped(o, "the manager keeps no keys, and other clients have none that it could touch"))
	}

	slow := byRule(o, m, overLimit(rule.KeyOverLimit, m.keyLapses()))
	m = m.derived()
	failures := byRule(o, m, append(m.foreignKeysGone(), m.ownKeysGone()...))
	for _, finding := range []string{rule.OwnKeyNotWritten, rule.OwnKeyNotBack, ""} {
		f := judgeAbsences(m, func(s absence) bool { return s.finding == finding && !s.isCleanup })
		if f.violations == 0 {
			continue
		}

		v := failed(o, rule.OwnKeyLate, f.worst.cluster, f.worst.at, "%s", f.evidence(m))
		v.Finding = finding
		v.Violations = f.periods
		v.Topic = record.Topic{Key: f.worst.key, Since: f.worst.from}
		if f.worst.limit.Why == whyNextRefresh {
			v.Trigger = rule.LeaseLost
		}
		failures = append(failures, v)
	}

	failures = append(failures, slow...)

	f := judgeOwnKeys(m)
	wasMissing := slices.ContainsFunc(m.tenures, func(t *tenure) bool { return len(t.missingKeys()) > 0 })
	switch {
	case len(failures) > 0:
		return failures
	case !f.checked && wasMissing:
		return only(passed(o, "keys were missing only while the manager had time to start or recover"))
	case !f.checked:
		return only(passed(o, "no key was missing"))
	}
	return only(passed(o, "%s", f.margin()))
}

// foreignKeysGone returns a violation for the first time that another client's key was missing.
func (m *manager) foreignKeysGone() []violation {
	i := slices.IndexFunc(m.Keys, func(k record.Keys) bool { return len(k.Foreign) > 0 })
	if i < 0 {
		return nil
	}

	k := m.Keys[i]
	text := fmt.Sprintf("key %s, which is not the manager's, was gone at %s", format.Value(k.Foreign[0]), record.Stamp(k.At))
	if m.ManagerClose >= 0 && m.ManagerClose <= k.At {
		text += ", after Close was called at " + record.Stamp(m.ManagerClose)
	}
	topic := record.Topic{Key: k.Foreign[0], Since: k.At}
	return []violation{{rule: rule.ForeignKeyGone, cluster: k.Cluster, at: k.At, text: text, topic: topic}}
}

// ownKeysGone returns a violation for each own key that disappeared while nothing was wrong.
func (m *manager) ownKeysGone() (violations []violation) {
	for _, t := range m.tenures {
		for _, s := range t.missingKeys() {
			wasCalm := t.isCalm(span{From: s.from - m.keyPollLag(), To: s.from})
			if !s.initial && m.Timing.Virtual() && wasCalm {
				text := fmt.Sprintf("own key %s disappeared at %s, when nothing was wrong%s",
					format.Value(s.key), record.Stamp(s.from), m.describeOtherClose(s.from))
				topic := record.Topic{Key: s.key, Since: s.from}
				violations = append(violations, violation{rule: rule.OwnKeyGone, cluster: t.cluster, at: s.from, text: text, topic: topic})
			}
		}
	}
	return violations
}

// needs implements [needer]. It keeps the run going until every own key exists, and the lease of every own key and lock has been renewed.
//
// A manager that has stopped renewing looks healthy until its lease expires, so the run must either see a renewal or outlast the lease. For
// a manager that declares its timing, [bound.Timing.Stay] is long enough. For a black box, the wait is derived from the TTL that etcd
// granted.
func (o OwnKeys) needs(m *manager, w Wait) []Need {
	const what = "a renewal of each lease"
	m = m.derived()
	if !awaitsDelayedEffects(w) {
		return lateRecoveryNeeds(o, m, w, "a missing key to return")
	}
	var needs []Need
	for _, t := range m.openTenures("") {
		needs = append(needs, t.lateKeyNeeds(w)...)
		upkeep := t.upkeep()
		if upkeep.Renewed < w.From {
			needs = append(needs, Need{What: what, Until: w.From + m.Timing.Stay, Always: true})
		}
		since, due := w.From, t.recoveryDeadline(w)
		// The holder of the lock may step down until the deadline, so only a later renewal proves that it keeps its lease.
		if w.Stage == StageFault && m.Lock.Cluster == w.Cluster {
			since = due
		}
		for _, f := range t.FaultsOn(t.cluster) {
			// An isolated etcd leader keeps answering renewals for a few election timeouts, so those renewals prove nothing.
			if f.To < 0 {
				since = max(since, f.From+5*m.Timing.Election)
			}
		}
		awaitsRenewal := m.isBlackBox() && upkeep.Keys+len(m.LockPrefixes) > 0 && upkeep.Renewed < since
		if awaitsRenewal && (m.End <= due || !t.inOutage()) {
			needs = append(needs, Need{What: what, Until: due + m.Bounds().Expiry() + m.Bounds().Registered()})
		}
	}
	return needs
}

// lateKeyNeeds keeps a run from ending while a missing key still has time to return. In virtual time, where waiting is cheap, it waits even
// longer for a key that is already overdue, so that the verdict can say whether the key returned late or not at all.
func (t *tenure) lateKeyNeeds(w Wait) []Need {
	const what = "a missing key to return"
	isMissing := func(s absence) bool { return s.finding != "" }
	if w.Stage != StageEnd || !slices.ContainsFunc(t.absencesWithCleanups(), isMissing) {
		return nil
	}

	f := judgeAbsences(t.manager, isMissing)
	switch {
	case f.violations == 0:
		limit := max(t.Bounds().Registered(), t.StartBound(t.cluster))
		return []Need{{What: what, Until: t.recoveryDeadline(w) + limit + t.keyPollLag()}}
	case t.Timing.Virtual():
		return []Need{{What: what, Until: max(w.From, f.worst.at) + t.Bounds().Overtime(), Always: true}}
	}
	return nil
}

// upkeep returns the number of own keys that all managers maintain in the cluster, and when their leases were last renewed.
func (t *tenure) upkeep() delivery.Upkeep {
	if log := t.DeliveryLog(t.cluster); log != nil && log.Upkeep != nil {
		return *log.Upkeep
	}
	return delivery.Upkeep{Renewed: delivery.Never}
}

// keyPollLag returns how long the harness may take to notice that a key has appeared or disappeared. It polls the keys once per election
// timeout.
func (m *manager) keyPollLag() time.Duration { return m.Timing.Election + m.Bounds().DeliveryTime() }

// describeOtherClose returns a clause that names another manager that was closing when a key disappeared, or "" if there was none.
func (m *manager) describeOtherClose(at time.Duration) string {
	for _, other := range m.Closings {
		if other.From < at && at <= other.To+m.keyPollLag() {
			return fmt.Sprintf(" except that manager %d had closed (from %s to %s)", other.Manager, record.Stamp(other.From),
				record.Stamp(other.To))
		}
	}
	return ""
}

// whyNextRefresh is the Why of the longer limit that applies when the manager could not have prevented the loss of a key.
const whyNextRefresh = "to return with the next refresh"

// judgeOwnKeys compares how long each own key was missing with what is allowed.
func judgeOwnKeys(m *manager) limitCheck {
	return judgeAbsences(m, func(s absence) bool { return !s.isCleanup })
}

// judgeAbsences compares the length of each selected absence with its limit.
func judgeAbsences(m *manager, selected func(absence) bool) (f limitCheck) {
	for _, t := range m.tenures {
		for _, s := range t.absencesWithCleanups() {
			if !selected(s) {
				continue
			}

			allowed := record.Limit{Max: m.Bounds().Registered(), Why: whyNextRefresh}
			if !t.wasKeyLossUnavoidable(s) {
				allowed = record.Limit{Max: allowed.Max - m.Timing.Refresh, Why: "to be written again"}
			}
			wasRunning := m.WasRunning && t.From == m.Tenures[0].From
			if s.initial && !wasRunning {
				allowed = record.Limit{Max: m.StartBound(t.cluster), Why: "to appear after the manager got the cluster"}
			}
			f.add(t, s.segments(t), func(at time.Duration) (record.Limit, bool) { return allowed, !t.startingOrRecovering.Contains(at) })
		}
	}
	return f
}

// wasKeyLossUnavoidable reports whether the manager could neither have prevented nor noticed the loss of the key. That is the case if a
// fault deleted the key, or if leases could not be renewed for long enough that the key's lease may have expired.
func (t *tenure) wasKeyLossUnavoidable(s absence) bool {
	return slices.ContainsFunc(t.Taken, func(k record.Taken) bool {
		return k.Cluster == t.cluster && k.Key == s.key && between(k.At, t.From, s.to)
	}) || slices.ContainsFunc(t.cannotRenew, func(u span) bool { return min(u.To, s.from)-u.From >= t.Timing.LeaseTTL-t.Timing.Refresh })
}

// An absence is a period in which one of the manager's own keys was missing.
type absence struct {
	key       string
	from, to  time.Duration
	initial   bool   // the key was already missing when the harness first looked in this tenure
	isCleanup bool   // the manager may have given up the key on purpose; see [delivery.Cleanup]
	finding   string // if the key never returned, rule.OwnKeyNotWritten or rule.OwnKeyNotBack; otherwise empty
	what      fmt.Stringer
}

// segments converts the absence to segments for a [limitCheck]. The age restarts from zero at the end of each period in which the manager
// was starting or recovering, so that the manager gets its whole limit after that.
func (a absence) segments(t *tenure) []segment {
	piece := segment{from: a.from, since: a.from, what: a.what, key: a.key}
	var pieces []segment
	for _, e := range t.startingOrRecovering {
		if a.from < e.To && e.To < a.to {
			piece.to = e.To
			pieces = append(pieces, piece)
			piece.from, piece.since = e.To, e.To
		}
	}
	piece.to = a.to
	return append(pieces, piece)
}

// missingKeys returns the periods in which own keys were missing.
func (t *tenure) missingKeys() (absences []absence) {
	open, first := map[string]int{}, true // open maps each missing key to its index in absences
	for _, k := range t.Keys {
		if k.Cluster != t.cluster || k.At < t.From || k.At >= t.To {
			continue
		}
		still := map[string]int{}
		for _, key := range k.Missing {
			i, missing := open[key]
			if !missing {
				i = len(absences)
				absences = append(absences, absence{key: key, from: k.At, to: t.To, initial: first, what: missingKey(key)})
			}
			if slices.Contains(k.LackingAddr, key) {
				absences[i].what = keyLackingAddr(key)
			}
			still[key] = i
			delete(open, key)
		}
		for _, i := range open {
			absences[i].to = k.At
		}
		open, first = still, false
	}

	for _, i := range open {
		absences[i].finding = rule.OwnKeyNotBack
		if absences[i].initial {
			absences[i].finding = rule.OwnKeyNotWritten
		}
	}
	return absences
}

// absencesWithCleanups returns the result of missingKeys, plus the absences of the keys that the manager may have given up on purpose (see
// [delivery.Cleanup]). It omits such an absence if missingKeys already covers its end.
func (t *tenure) absencesWithCleanups() []absence {
	required, log := t.missingKeys(), t.DeliveryLog(t.cluster)
	if log == nil {
		return required
	}

	all := slices.Clone(required)
	for _, c := range log.Cleanups {
		s := absence{key: c.Key, from: c.From, to: min(c.To, t.To), what: missingKey(c.Key)}
		s.isCleanup = !slices.Contains(t.Scenario.KeptKeys, c.Key)
		if c.To == delivery.Never {
			s.finding = rule.OwnKeyNotBack
		}
		covers := func(other absence) bool { return other.key == s.key && other.from <= s.to && s.to <= other.to }
		if between(s.from, t.From, t.To) && !slices.ContainsFunc(required, covers) {
			all = append(all, s)
		}
	}
	return all
}

type missingKey string

func (k missingKey) String() string {
	return fmt.Sprintf("own key %s was missing", format.Value(string(k)))
}

type keyLackingAddr string

func (k keyLackingAddr) String() string {
	return fmt.Sprintf("own key %s was missing, and then back without the address in its value,", format.Value(string(k)))
}
