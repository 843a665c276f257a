package diagnosis

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/stormwatch/stormwatch/harness/internal/model/check"
	"github.com/stormwatch/stormwatch/harness/internal/model/delivery"
	"github.com/stormwatch/stormwatch/harness/internal/model/rule"
	"github.com/stormwatch/stormwatch/harness/internal/model/run"
	"github.com/stormwatch/stormwatch/harness/record"
)

// failure is a failed verdict, with the record of the client that it is about.
type failure struct {
	*record.Record
	v   record.Verdict
	all []*record.Record // of all clients
	log *delivery.Log    // of the verdict's cluster; never nil
	// faultStart is when a fault last began before the failure, and lastChange when one last began or ended.
	faultStart, lastChange time.Duration
	// violation is the period in which the check was violated; zero if it has none.
	violation record.Wrong
}

func newFailure(r *record.Record, v record.Verdict) *failure {
	f := &failure{Record: r, v: v, all: append([]*record.Record{r}, r.Others...)}
	i := slices.IndexFunc(v.Wrong, func(w record.Wrong) bool { return w.From == v.At }) // an earlier violation may end at that instant
	if i < 0 {
		i = slices.IndexFunc(v.Wrong, func(w record.Wrong) bool { return w.From <= v.At && v.At <= w.To })
	}
	if i >= 0 {
		f.violation = v.Wrong[i]
	}
	number := v.Manager
	if len(f.violation.Managers) > 0 {
		number = f.violation.Managers[0]
	}
	if r.Trial != nil && f.fromCheck(check.Recovery) { // it judges all clients together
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

// hasRule reports whether the failure is by one of the rules.
func (f *failure) hasRule(rules ...string) bool { return slices.Contains(rules, f.v.Rule) }

// fromCheck reports whether the failure is of one of the checks.
func (f *failure) fromCheck(checks ...string) bool { return slices.Contains(checks, f.v.Oracle) }

// viewWasStale holds if the client's data was too old, whether or not another cluster had a fault.
func viewWasStale(f *failure) bool {
	return f.fromCheck(check.Freshness, check.Isolation) && f.hasRule(rule.StaleView, rule.NotShown)
}

// viewWentBack holds if the client showed older data than before, although etcd had not gone back itself.
func viewWentBack(f *failure) bool { return f.fromCheck(check.NoWayBack) && len(f.Restores) == 0 }

// wasLate holds if the client's view or its own key came back too late.
func wasLate(f *failure) bool { return viewWasStale(f) || f.hasRule(rule.OwnKeyLate) }

func wasUnavailable(f *failure) bool { return f.fromCheck(check.Availability) }
func crashed(f *failure) bool        { return f.v.Oracle == run.NoCrash.String() }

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

// at returns the failure as if it had been at another instant.
func (f *failure) at(instant time.Duration) *failure {
	then := *f
	then.v.At = instant
	return &then
}

// The following return the parts of the record that are about the failure's cluster.

func (f *failure) faults() []record.Fault { return f.FaultsOn(f.v.Cluster) }
func (f *failure) members() []string      { c, _ := f.Cluster(f.v.Cluster); return c.Members }
func (f *failure) tenure() record.Tenure  { t, _ := f.TenureAt(f.v.Cluster, f.v.At); return t }

func (f *failure) connections() []record.Connection {
	return filter(f.Connections, func(c record.Connection) bool { return c.Cluster == f.v.Cluster })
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

// countSent counts the client's traffic of one kind in a period. method selects requests, whatever their protocol; empty: all.
func (f *failure) countSent(kind record.Sending, method string, from, to time.Duration) (n int) {
	for _, t := range f.Traffic {
		at := time.Duration(t.Second) * time.Second
		inPeriod := from < at+time.Second && at <= to
		if inPeriod && t.Cluster == f.v.Cluster && strings.Contains(strings.ToLower(t.Method), method) {
			n += t.Of(kind)
		}
	}
	return n
}

// markTimes returns the instants up to the failure at which the log has a mark, from an instant on.
func (f *failure) markTimes(what string, from time.Duration) (instants []time.Duration) {
	for _, m := range f.log.Marks {
		if m.What == what && from <= m.At && m.At <= f.v.At {
			instants = append(instants, m.At)
		}
	}
	return instants
}

// plainly returns a sentence that is the same for every failure.
func plainly(sentence string) func(*failure) string { return func(*failure) string { return sentence } }

// headline returns the start of the evidence as a sentence.
func (f *failure) headline() string {
	line, _, _ := strings.Cut(f.v.Evidence, "\n")
	for _, details := range []string{"; ", ": on "} {
		line, _, _ = strings.Cut(line, details)
	}
	line = strings.TrimPrefix(line, f.v.Cluster+": ")
	beginsWithName := strings.HasPrefix(line, f.v.Cluster+"/") || strings.HasPrefix(line, "etcd ") // it keeps its case
	if beginsWithName || line == "" {
		return line + "."
	}
	return strings.ToUpper(line[:1]) + line[1:] + "."
}

// rounded prints a duration with at most one decimal.
func rounded(d time.Duration) string {
	return fmt.Sprint(d.Round(100*time.Millisecond).Seconds(), " s")
}

// between reports whether an instant lies in a period, with both of its ends.
func between(at, from, to time.Duration) bool { return from <= at && at <= to }

func filter[T any](all []T, keep func(T) bool) (kept []T) {
	for _, one := range all {
		if keep(one) {
			kept = append(kept, one)
		}
	}
	return kept
}
