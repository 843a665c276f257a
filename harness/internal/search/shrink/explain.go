package shrink

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/record"
	"github.com/stormwatch/stormwatch/harness/schedule"
)

// event is a fault, load pause or reload that began before the failure became inevitable.
type event struct {
	text, kind string // how the event appears in Cause.Text and in Cause.Kind
	cluster    string
	from, to   time.Duration
	// active means that the event was still in effect, or had just begun, when the failure became inevitable.
	active bool
}

// explain returns the Cause for a failure that became inevitable at from, which is a time on the schedule's clock.
func explain(s schedule.Schedule, r *harness.Result, from time.Duration) Cause {
	rec := r.Record
	at := rec.ManagerReady + from
	var all []event
	for _, f := range rec.Faults {
		if f.From < at {
			// A fault that ends exactly at this instant counts as active, because healing it any earlier would have prevented the failure.
			all = append(all, event{f.Text, kindOf(rec, f), f.Scope.Cluster, f.From, f.To, f.To < 0 || f.To >= at ||
				justBegun(f.From, at)})
		}
	}
	for _, rest := range rec.LoadPauses {
		if rest.From < at && restedBySchedule(s, rec, rest) {
			all = append(all, event{"Rest(" + rest.Cluster + ")", "Rest", rest.Cluster, rest.From, rest.To, rest.To < 0 ||
				rest.To >= at || justBegun(rest.From, at)})
		}
	}
	// A manager that ends the process takes the record with it. The schedule is then the only source of the faults.
	isRecordLost := len(rec.Leaders) == 0 && slices.ContainsFunc(r.Verdicts, func(v record.Verdict) bool { return v.EndedRun })
	if isRecordLost {
		all = scheduledEvents(s, from)
	}
	all = append(all, reloads(s, rec, from)...)
	slices.SortStableFunc(all, func(a, b event) int { return int(a.from - b.from) })

	relevant := slices.DeleteFunc(slices.Clone(all), func(h event) bool { return !h.active })
	over := len(relevant) == 0
	if over {
		last := time.Duration(-1)
		for _, h := range all {
			last = max(last, h.to)
		}
		relevant = slices.DeleteFunc(all, func(h event) bool { return h.to != last })
	}
	cause := Cause{From: from}
	var clusters, situation, what, kinds []string
	contrast := ""
	for _, h := range relevant {
		if !slices.Contains(clusters, h.cluster) {
			clusters = append(clusters, h.cluster)
			situation = append(situation, rec.Places(h.cluster, at))
		}
		name, _, _ := strings.Cut(h.text, "(")
		isStep := slices.ContainsFunc(s.Steps, func(step schedule.Step) bool { return strings.HasPrefix(step.Action.String(), name+"(") })
		switch {
		case !isStep && len(what) > 0:
			// The fault is part of an earlier step, as a Kill is part of a Restore. It stays in Kind, which lists of known failures quote.
		case justBegun(h.from, at):
			what = append(what, h.text+" has begun")
		case !over:
			what = append(what, fmt.Sprintf("%s has lasted %s", h.text, tenths(at-h.from)))
			contrast = ", but not if it ends sooner"
		case h.to-h.from < precision:
			what = append(what, fmt.Sprintf("%s have passed since %s", tenths(at-h.from), h.text))
		default:
			what = append(what, fmt.Sprintf("%s have passed since %s ended", tenths(at-h.to), h.text))
		}
		if !slices.Contains(kinds, h.kind) {
			kinds = append(kinds, h.kind)
		}
	}
	// Rival and Close are not faults, so only the text names them.
	for _, step := range healedAt(s, from).Steps {
		isOfClient := step.Action == schedule.Rival{} || step.Action == schedule.Close{}
		isNamed := slices.ContainsFunc(relevant, func(h event) bool { return h.text == step.Action.String() })
		if isOfClient && !isNamed {
			what = append(what, step.Action.String()+" has begun")
		}
	}
	if len(what) == 0 {
		what = append(what, "the schedule has run for "+tenths(from))
	}
	if len(relevant) == 0 {
		situation = append(situation, rec.Places(s.Clusters[0].Name, at))
		kinds = append(kinds, "no fault")
	}
	if len(what) > 1 {
		contrast = "" // it would be unclear which fault "it" is
	}
	// The text has only durations, because the schedule and the transcript count time from different instants.
	cause.Text = "The failure occurs once " + strings.Join(what, " and ") + contrast + "."
	if !isRecordLost {
		cause.Text += " At that moment: " + strings.Join(situation, "; ") + "."
	}
	cause.Kind = strings.Join(kinds, " and ")
	if over && len(relevant) > 0 {
		cause.Kind = "after " + cause.Kind
	}
	return cause
}

// scheduledEvents returns the steps that begin before an instant, except for the reloads. Their kinds do not name the roles of members,
// which only a record shows.
func scheduledEvents(s schedule.Schedule, before time.Duration) (list []event) {
	for _, step := range healedAt(s, before).Steps {
		if _, isReload := step.Action.(schedule.Apply); !isReload {
			kind, _, _ := strings.Cut(step.Action.String(), "(")
			end := step.At + step.For
			list = append(list, event{step.Action.String(), kind, "", step.At, end, end >= before || justBegun(step.At, before)})
		}
	}
	return list
}

// justBegun reports whether from is immediately before at, which means that the search for the cause ended at the start of a step.
func justBegun(from, at time.Duration) bool { return at-from <= 2*epsilon }

// reloads returns the reloads that the schedule carried out before an instant.
func reloads(s schedule.Schedule, rec *record.Record, before time.Duration) []event {
	var managed []string
	for _, c := range s.Clusters {
		managed = append(managed, c.Name)
	}
	var list []event
	for _, step := range s.Steps {
		apply, ok := step.Action.(schedule.Apply)
		if !ok || step.At >= before {
			continue
		}
		added, removed := difference(apply.Names, managed), difference(managed, apply.Names)
		kind := "a reload of the same clusters"
		switch {
		case len(added) > 0 && len(removed) > 0:
			kind = "a reload that exchanges clusters"
		case len(added) > 0:
			kind = "a reload that adds a cluster"
		case len(removed) > 0:
			kind = "a reload that removes a cluster"
		}
		cluster := append(append(removed, added...), apply.Names...)[0]
		managed = apply.Names
		at := rec.ManagerReady + step.At
		list = append(list, event{apply.String(), kind, cluster, at, at, justBegun(at, rec.ManagerReady+before)})
	}
	return list
}

// difference returns the names that are in from but not in the second list.
func difference(from, in []string) []string {
	return slices.DeleteFunc(slices.Clone(from), func(name string) bool { return slices.Contains(in, name) })
}

// restedBySchedule reports whether a recorded load pause came from a step of the schedule. The harness also pauses the load at the end of a
// run.
func restedBySchedule(s schedule.Schedule, rec *record.Record, rest record.LoadPause) bool {
	return rest.From < rec.ManagerReady+s.End() && slices.ContainsFunc(s.Steps, func(step schedule.Step) bool {
		return step.Action.String() == schedule.Rest{Cluster: rest.Cluster}.String()
	})
}

// kindOf describes a fault by its name and the roles that its members had when it began: "HangDisk on the watched leader".
func kindOf(rec *record.Record, f record.Fault) string {
	var roles []string
	for _, m := range f.On {
		if role := rec.RoleBefore(f, m); !slices.Contains(roles, role) {
			roles = append(roles, role)
		}
	}
	slices.Sort(roles)
	switch {
	case len(roles) == 0:
		return f.Name
	case len(f.Against) == 0:
		return f.Name + " on " + roles[0]
	}
	return f.Name + " of " + strings.Join(roles, ", ")
}

// tenths formats a duration to a tenth of a second.
func tenths(d time.Duration) string { return fmt.Sprintf("%.1fs", d.Seconds()) }
