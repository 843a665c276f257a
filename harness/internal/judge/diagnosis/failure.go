package diagnosis

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/stormwatch/stormwatch/harness/internal/model/delivery"
	"github.com/stormwatch/stormwatch/harness/internal/model/rule"
	"github.com/stormwatch/stormwatch/harness/oracle"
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
	// unrecovered means that the client had not recovered by the end of the run.
	unrecovered bool
	// violation is the period in which the check was violated; zero if it has none.
	violation record.Wrong
}

func newFailure(r *record.Record, v record.Verdict) *failure {
	f := &failure{Record: r, v: v, all: append([]*record.Record{r}, r.Others...)}
	if i := slices.IndexFunc(v.Wrong, func(w record.Wrong) bool { return w.From <= v.At && v.At <= w.To }); i >= 0 {
		f.violation = v.Wrong[i]
	}
	number := v.Manager
	if len(f.violation.Managers) > 0 {
		number = f.violation.Managers[0]
	}
	if r.Trial != nil && f.fromCheck(oracle.Recovery{}) { // it judges all clients together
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
	for _, fault := range f.FaultsOn(f.v.Cluster) {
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
func (f *failure) fromCheck(checks ...oracle.Oracle) bool {
	return slices.ContainsFunc(checks, func(o oracle.Oracle) bool { return o.Name() == f.v.Oracle })
}

// stale reports whether the client's data was too old, and no other cluster was to blame.
func (f *failure) stale() bool {
	return f.fromCheck(oracle.Freshness{}) && f.hasRule(rule.StaleView, rule.NotShown)
}

// faultOn returns the first fault that was in force on a member at the failure.
func (f *failure) faultOn(member string) (record.Fault, bool) {
	if faults := f.faultsOnMember(member); len(faults) > 0 {
		return faults[0], true
	}
	return record.Fault{}, false
}

// faultsOnMember returns the faults that were in force on a member at the failure.
func (f *failure) faultsOnMember(member string) (faults []record.Fault) {
	for _, fault := range f.FaultsOn(f.v.Cluster) {
		if fault.InForce(f.v.At) && slices.Contains(f.badMembers(fault), member) {
			faults = append(faults, fault)
		}
	}
	return faults
}

// badMembers returns the targets of a fault, without the side of a partition that has a majority and so keeps working.
func (f *failure) badMembers(fault record.Fault) []string {
	c, _ := f.Cluster(f.v.Cluster)
	half := len(c.Members) / 2

	switch {
	case len(fault.Against) > half:
		return fault.On
	case len(fault.Against) > 0 && len(fault.On) > half:
		return fault.Against
	}
	return fault.Hurt()
}

// countSent counts the client's traffic of one kind in a period. method selects requests, whatever their protocol; empty: all.
func (f *failure) countSent(kind record.Sending, method string, from, to time.Duration) (n int) {
	for _, t := range f.Traffic {
		at := time.Duration(t.Second) * time.Second
		if t.Cluster == f.v.Cluster && from < at+time.Second && at <= to && strings.Contains(strings.ToLower(t.Method), method) {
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

// byRule returns the facts of a diagnosis that a check's rule identifies. They are the first line of its evidence.
func byRule(rules ...string) func(*failure) string {
	return func(f *failure) string {
		if !f.hasRule(rules...) {
			return ""
		}
		return f.headline()
	}
}

// headline returns the start of the evidence as a sentence.
func (f *failure) headline() string {
	line, _, _ := strings.Cut(f.v.Evidence, "\n")
	for _, details := range []string{"; ", ": on "} {
		line, _, _ = strings.Cut(line, details)
	}
	line = strings.TrimPrefix(line, f.v.Cluster+": ")
	if strings.HasPrefix(line, f.v.Cluster+"/") || line == "" { // a member's name keeps its case
		return line + "."
	}
	return strings.ToUpper(line[:1]) + line[1:] + "."
}

// rounded prints a duration with at most one decimal.
func rounded(d time.Duration) string {
	return fmt.Sprint(d.Round(100*time.Millisecond).Seconds(), " s")
}
