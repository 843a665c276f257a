package explain

import (
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/bound"
	"github.com/stormwatch/stormwatch/harness/fault"
	"github.com/stormwatch/stormwatch/harness/internal/model/disruption"
	"github.com/stormwatch/stormwatch/harness/record"
	"github.com/stormwatch/stormwatch/internal/format"
)

// Scenario describes a scenario, its faults and their failover bounds, based on a run. It names members by role and has no timestamps,
// so that it is the same for every run.
type Scenario struct {
	Name     string           `json:"scenario"`
	Summary  string           `json:"summary"`
	Incident string           `json:"incident,omitempty"`
	Clusters []explainedSpec  `json:"clusters"`
	Faults   []explainedFault `json:"faults"`
	// SteadyStateLimit is how far a view may lag behind the control client at any time. Registered is how long the manager's
	// own keys may be missing, or zero if it has none.
	SteadyStateLimit milliseconds `json:"calm_ms,omitempty"`
	Registered       milliseconds `json:"registered_ms,omitempty"`
	// Runs are the managers' results, in the format of run --json.
	Runs []*harness.Result `json:"runs"`

	bounds bound.Bounds
	trials bool // the scenario consists of trials, whose faults depend on the client's requests
}

type explainedSpec struct {
	Name    string `json:"name"`
	Members int    `json:"members"`
}

// explainedFault describes all faults of one kind in a scenario. Fault is the first of them, with members named by role, and Times is their
// number.
type explainedFault struct {
	name  string
	Fault string `json:"fault"`
	About string `json:"about"`
	Times int    `json:"times"`
	// Bound is the name of the fault's failover bound, Recovery is its length, and Terms are the parts that add up to it. The view must be
	// fresh within Recovery after the fault starts, and again after it ends. Lasting is the extra staleness allowed while the fault is
	// active.
	Bound    string          `json:"bound"`
	Recovery milliseconds    `json:"recovery_ms"`
	Lasting  milliseconds    `json:"lasting_ms,omitempty"`
	Terms    []explainedTerm `json:"terms,omitempty"`
	// Reconnect, if not zero, replaces Recovery after the fault's end.
	Reconnect milliseconds `json:"reconnect_ms,omitempty"`
}

type explainedTerm struct {
	What string       `json:"what"`
	Long milliseconds `json:"ms"`
}

// milliseconds is a duration that is encoded in JSON as milliseconds.
type milliseconds time.Duration

func (d milliseconds) String() string { return time.Duration(d).String() }

// MarshalJSON encodes d as a number of milliseconds.
func (d milliseconds) MarshalJSON() ([]byte, error) {
	return fmt.Appendf(nil, "%g", format.Ms(time.Duration(d))), nil
}

// ScenarioOf explains a scenario from one run of each manager. Without runs, it has only what the scenario declares.
func ScenarioOf(s harness.Scenario, runs []*harness.Result) Scenario {
	e := Scenario{
		Name: s.Name, Summary: s.Summary, Incident: strings.TrimSuffix(s.Incident, "."),
		Faults: []explainedFault{}, Runs: []*harness.Result{},
	}
	for _, spec := range s.Clusters {
		e.Clusters = append(e.Clusters, explainedSpec{spec.Name, spec.Members})
	}
	if len(runs) == 0 {
		return e
	}
	if s.Trials != nil {
		e.Runs, e.trials = runs, true
		return e
	}
	r := runs[0].Record
	b := r.Bounds()
	e.Runs, e.bounds, e.SteadyStateLimit = runs, b, milliseconds(b.SteadyStateLimit())
	if b.Timing.Refresh > 0 {
		e.Registered = milliseconds(b.Registered())
	}
	for _, f := range r.Faults {
		if i := slices.IndexFunc(e.Faults, func(o explainedFault) bool { return o.name == f.Name }); i >= 0 {
			e.Faults[i].Times++
			continue
		}
		a := r.LimitFor(f, f.From)
		one := explainedFault{
			name: f.Name, Fault: faultTextByRole(r, f), About: faultDescription(f.Name), Times: 1, Bound: a.Name,
			Recovery: milliseconds(a.Recovery),
			Lasting:  milliseconds(f.Bound.Lasting),
		}
		if atEnd := r.LimitFor(f, f.To); atEnd.Name == disruption.ReconnectBound {
			one.Reconnect = milliseconds(atEnd.Recovery)
		}
		for _, t := range b.Terms(a.Name) {
			one.Terms = append(one.Terms, explainedTerm{t.What, milliseconds(t.Long)})
		}
		e.Faults = append(e.Faults, one)
	}
	return e
}

// faultDescription returns the sentence that says what a kind of fault does.
func faultDescription(kind string) string {
	for _, d := range fault.All() {
		if d.Name == kind {
			return d.About
		}
	}
	return "a fault point that was enabled externally"
}

// faultTextByRole returns a fault's text with members named by their roles just before it began.
func faultTextByRole(r *record.Record, f record.Fault) string {
	c, _ := r.Cluster(f.Scope.Cluster)
	var roles []string
	for _, m := range slices.Backward(c.Members) { // in reverse, so that m1 does not match the start of m10
		role := harness.RoleFollower
		if r.LeaderAt(c.Name, f.From-1) == m { // at f.From the record may already show the fault's effect
			role = harness.RoleLeader
		}
		roles = append(roles, c.Name+"/"+m, c.Name+"/"+role)
	}
	return strings.NewReplacer(roles...).Replace(f.Text)
}

// trialRules describes the rules for trials that docs/reference/verdicts.md leaves out. It is printed verbatim, so it is wrapped by
// hand.
const trialRules = `
It has 75 s from the last fault, or its lease's TTL plus 30 s if that is longer. If a trial disturbs a
program's start or restarts it, your --ready-within is added.

Your --within replaces that limit; of two faults, the longer limit applies. It excludes the program's
startup and the wait for the next renewal or regular write, and starts again when Stormwatch resumes
writing. Proving a recovery can take 4 s, so a trial that misses a shorter limit within that time is
not judged.

## Verdict

- A failure must repeat with three members, since a client may recover by moving to the next endpoint.
  A schedule that you give to try keeps its members.
- A failure that shows once, and not again with the same members, stands in virtual time. In real time
  the trial is not judged, since a busy machine may be to blame.
- With a probe, updates pause after StallRead and CompactWatch, until the probe succeeds or the program
  reads again. Otherwise the next update would fill a cache that a failed read has left empty, which
  in production may take days.
- A program may exit if etcd fails while it starts, since a supervisor would start it again. It is then
  restarted, and gets a note. A later exit fails, and so does a runtime error such as a nil dereference.
- A trial without a verdict is repeated with fewer at once, so that a busy machine fails no program.

| the trials | the scenario |
| --- | --- |
| one has failed | fails, even if Ctrl-C or --limit ends the run |
| one has no verdict, and any failures are --known | exits with status 3 |
| all passed, except those whose request never came | passes and names the exceptions, or is skipped if none passed |
`

// Print writes the explanation as Markdown, without the runs.
func (e Scenario) Print(out io.Writer) {
	fmt.Fprintf(out, "# %s\n\n%s\n", e.Name, e.Summary)
	if e.Incident != "" {
		fmt.Fprintf(out, "\n**Where it happened:** %s.\n", e.Incident)
	}
	fmt.Fprintf(out, "\n**Before it begins:** %s. A workload writes to each cluster, and the client follows it.\n", e.describeClusters())
	if len(e.Runs) == 0 {
		return
	}
	fmt.Fprintf(out, "\n## Timeline\n\n")
	if e.trials {
		fmt.Fprintln(out, "Two healthy runs show which requests the client makes. Each trial then starts it afresh, with one fault at one "+
			"request.\nIf it recovers from a lost lease or watch, further trials make one request of that recovery fail."+
			"\n\n## Limits\n\nThe client must get back to what it had in the healthy runs; see docs/reference/verdicts.md#trials.")
		fmt.Fprint(out, trialRules)
		return
	}
	if len(e.Faults) == 0 {
		fmt.Fprintf(out, "The clusters have no fault. Only the client's configuration or the workload changes, as described above.\n")
	}
	for i, f := range e.Faults {
		times := ""
		switch {
		case f.Times == 2:
			times = " and another one"
		case f.Times > 2:
			times = fmt.Sprintf(" and %d more", f.Times-1)
		}
		fmt.Fprintf(out, "%d. `%s`%s: %s.\n", i+1, f.Fault, times, f.About)
	}
	fmt.Fprintf(out, "\n## Limits\n\n")
	seen := map[string]bool{}
	for _, f := range e.Faults {
		f.printBound(out, seen)
	}
	t := e.bounds.Timing
	fmt.Fprintf(out, "At all other times, even during a fault, a view may be **%s** older than what the control client sees",
		e.SteadyStateLimit)
	if t.Poll > 0 {
		fmt.Fprintf(out, ", since the client polls every %s", t.Poll)
	}
	fmt.Fprintln(out, ".")
	if t.Refresh > 0 {
		fmt.Fprintf(out, "\nThe client's own keys may be missing for **%s**: "+
			"%s until the next refresh, %s for attaching to another member, %s for an update.\n",
			e.Registered, t.Refresh, e.bounds.Attach(), e.bounds.DeliveryTime())
	}
}

// describeClusters returns a phrase that lists the scenario's clusters and their sizes.
func (e Scenario) describeClusters() string {
	var names []string
	for _, c := range e.Clusters {
		names = append(names, "`"+c.Name+"`")
	}
	size := "one member"
	if n := e.Clusters[0].Members; n > 1 {
		size = fmt.Sprintf("%d members", n)
	}
	last := len(names) - 1
	switch {
	case slices.ContainsFunc(e.Clusters, func(c explainedSpec) bool { return c.Members != e.Clusters[0].Members }):
		for i, c := range e.Clusters {
			names[i] += " (" + format.Plural(c.Members, "member", "members") + ")"
		}
		return fmt.Sprintf("there are the clusters %s and %s", strings.Join(names[:last], ", "), names[last])
	case last == 0:
		return fmt.Sprintf("there is a cluster, %s, of %s", names[0], size)
	case last < 3:
		return fmt.Sprintf("there are the clusters %s and %s, of %s each", strings.Join(names[:last], ", "), names[last], size)
	}
	return fmt.Sprintf("there are %d clusters, %s to %s, of %s each", len(names), names[0], names[last], size)
}

// printBound prints a fault's failover bound. The first time that a bound appears, it also prints a table of the bound's terms, and
// records the bound in seen.
func (f explainedFault) printBound(out io.Writer, seen map[string]bool) {
	event := "begins, and again when it ends"
	if f.Reconnect > 0 {
		event = "begins"
		defer fmt.Fprintf(out, "When it ends, the failover bound is **%s**, once the control client can read. No watch is silent then, "+
			"so the backoff counts, and the idle timeout does not.\n\n", f.Reconnect)
	}

	fmt.Fprintf(out, "When `%s` %s, the view of its cluster must be fresh within **%s** (%s)", f.name, event, f.Recovery,
		format.BoundName(f.Bound))
	if f.Lasting > 0 {
		fmt.Fprintf(out, ", and may lag behind by %s more for as long as it lasts", f.Lasting)
	}
	if f.Terms == nil || seen[f.Bound] {
		fmt.Fprintf(out, ".\n\n")
		return
	}
	seen[f.Bound] = true
	fmt.Fprintf(out, ":\n\n| step | at most |\n| --- | --- |\n")
	var sum milliseconds
	for _, t := range f.Terms {
		fmt.Fprintf(out, "| %s | %s |\n", t.What, t.Long)
		sum += t.Long
	}
	fmt.Fprintf(out, "| total | %s |\n\n", sum)
}
