package diagnosis

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/stormwatch/stormwatch/harness/internal/model/delivery"
	"github.com/stormwatch/stormwatch/harness/internal/model/rule"
	"github.com/stormwatch/stormwatch/harness/internal/model/runstate"
	"github.com/stormwatch/stormwatch/harness/record"
)

// failure is a failed verdict, together with the record of the manager that it concerns.
type failure struct {
	*record.Record
	v   record.Verdict
	all []*record.Record // the records of all managers in the run
	log *delivery.Log    // the deliveries from the verdict's cluster; never nil
	// faultStart is the latest start of a fault before the failure. lastChange is the latest start or end of a fault before the failure.
	faultStart, lastChange time.Duration
	// violation is the period in which the check was violated. It is zero if the verdict has no such period.
	violation record.Violation
}

func newFailure(r *record.Record, v record.Verdict) *failure {
	f := &failure{Record: r, v: v, all: append([]*record.Record{r}, r.Others...)}
	// Prefer the violation that starts at v.At, because an earlier violation may end at the same time.
	i := slices.IndexFunc(v.Violations, func(w record.Violation) bool { return w.From == v.At })
	if i < 0 {
		i = slices.IndexFunc(v.Violations, func(w record.Violation) bool { return w.From <= v.At && v.At <= w.To })
	}
	if i >= 0 {
		f.violation = v.Violations[i]
	}
	number := v.Manager
	if len(f.violation.Managers) > 0 {
		number = f.violation.Managers[0]
	}
	// A trial's recovery verdict covers all managers together, so take the manager's number from the trial.
	if r.Trial != nil && f.fromCheck(rule.Recovery) {
		number = r.Trial.Manager
	}
	if i := slices.IndexFunc(f.all, func(m *record.Record) bool { return m.Manager == number }); i >= 0 {
		f.Record = f.all[i]
	}
	if f.v.Cluster == "" && len(f.Tenures) > 0 {
		f.v.Cluster = f.Tenures[0].Cluster
	}
	if f.log = f.DeliveryLog(f.v.Cluster); f.log == nil {
		f.log = delivery.New()
	}
	for _, fault := range f.faults() {
		if fault.From <= v.At {
			f.faultStart, f.lastChange = fault.From, max(f.lastChange, fault.From)
		}
		if fault.To <= v.At {
			f.lastChange = max(f.lastChange, fault.To)
		}
	}
	return f
}

// hasRule reports whether the verdict's Rule is one of the given rules.
func (f *failure) hasRule(rules ...string) bool { return slices.Contains(rules, f.v.Rule) }

// fromCheck reports whether the verdict comes from one of the given checks.
func (f *failure) fromCheck(checks ...string) bool { return slices.Contains(checks, f.v.Check) }

// viewWasStale holds if the client's data was too old, whether or not another cluster had a fault.
func viewWasStale(f *failure) bool {
	return f.fromCheck(rule.Freshness, rule.Isolation) && f.hasRule(rule.StaleView, rule.NotShown)
}

// viewWentBack holds if the client showed older data than before, although etcd had not gone back itself.
func viewWentBack(f *failure) bool { return f.fromCheck(rule.NoWayBack) && len(f.Restores) == 0 }

// wasLate holds if the client's view or its own key came back too late.
func wasLate(f *failure) bool { return viewWasStale(f) || f.hasRule(rule.OwnKeyLate) }

func wasUnavailable(f *failure) bool { return f.fromCheck(rule.Availability) }
func crashed(f *failure) bool        { return f.v.Check == runstate.NoCrash.String() }

// of returns the same failure with the record of another client.
func (f *failure) of(m *record.Record) *failure {
	other := *f
	if other.Record, other.log = m, m.DeliveryLog(f.v.Cluster); other.log == nil {
		other.log = delivery.New()
	}
	return &other
}

func allClients(f *failure) (all []*failure) {
	for _, m := range f.all {
		all = append(all, f.of(m))
	}
	return all
}

// at returns a copy of the failure whose time is the given instant.
func (f *failure) at(instant time.Duration) *failure {
	then := *f
	then.v.At = instant
	return &then
}

// The following methods return the parts of the record that concern the failure's cluster.

func (f *failure) faults() []record.Fault { return f.FaultsOn(f.v.Cluster) }
func (f *failure) members() []string      { c, _ := f.Cluster(f.v.Cluster); return c.Members }
func (f *failure) tenure() record.Tenure  { t, _ := f.TenureAt(f.v.Cluster, f.v.At); return t }

func (f *failure) connections() []delivery.Connection {
	return filter(f.Connections, func(c delivery.Connection) bool { return c.Cluster == f.v.Cluster })
}

func (f *failure) watches() []record.Watch {
	return filter(f.Watches, func(w record.Watch) bool { return w.Cluster == f.v.Cluster })
}

// tenureEnd returns until when the run observed the process that failed.
func (f *failure) tenureEnd() time.Duration {
	if t, ok := f.TenureAt(f.v.Cluster, f.v.At); ok {
		return f.Until(t)
	}
	return f.v.At
}

// countSent counts the manager's traffic of one kind between from and to. If method is not empty, only requests whose lower-case method
// name contains it are counted. Traffic is recorded per second, so every second that overlaps the period counts in full.
func (f *failure) countSent(kind delivery.Sending, method string, from, to time.Duration) (n int) {
	for _, t := range f.Traffic {
		at := time.Duration(t.Second) * time.Second
		inPeriod := from < at+time.Second && at <= to
		if inPeriod && t.Cluster == f.v.Cluster && strings.Contains(strings.ToLower(t.Method), method) {
			n += t.Of(kind)
		}
	}
	return n
}

// markTimes returns the times of the delivery log's marks of the kind what, between from and the failure.
func (f *failure) markTimes(what string, from time.Duration) (instants []time.Duration) {
	for _, m := range f.log.Marks {
		if m.What == what && from <= m.At && m.At <= f.v.At {
			instants = append(instants, m.At)
		}
	}
	return instants
}

// plainly returns a function for [Rule.say] that yields the same sentence for every failure.
func plainly(sentence string) func(*failure) string { return func(*failure) string { return sentence } }

// headline returns the start of the evidence as a sentence.
func (f *failure) headline() string {
	line, _, _ := strings.Cut(f.v.Evidence, "\n")
	for _, details := range []string{"; ", ": on "} {
		line, _, _ = strings.Cut(line, details)
	}
	line = strings.TrimPrefix(line, f.v.Cluster+": ")
	// The name of a cluster, and the word "etcd", must not be capitalized.
	beginsWithName := strings.HasPrefix(line, f.v.Cluster+"/") || strings.HasPrefix(line, "etcd ")
	if beginsWithName || line == "" {
		return line + "."
	}
	return strings.ToUpper(line[:1]) + line[1:] + "."
}

// rounded prints a duration with at most one decimal.
func rounded(d time.Duration) string {
	return fmt.Sprint(d.Round(100*time.Millisecond).Seconds(), " s")
}

// between reports whether from <= at <= to.
func between(at, from, to time.Duration) bool { return from <= at && at <= to }

func filter[T any](all []T, keep func(T) bool) (kept []T) {
	for _, one := range all {
		if keep(one) {
			kept = append(kept, one)
		}
	}
	return kept
}
