// Package schedule describes what happens in a run as data: the clusters, the members that the manager is attached to, and timed steps. A
// schedule is one text file, which people read, edit and commit:
//
//	# The leader's disk hangs; meanwhile beta is removed from the manager and added back.
//	cluster alpha 3
//	cluster beta 3
//	watch alpha/leader
//	5s for 30s HangDisk(alpha/leader)
//	12s Apply(alpha)
//	20s Apply(alpha, beta)
//	until 1m
//
// docs/reference/schedules.md describes the syntax. [Parse] reads a schedule, [Schedule.String] prints it, and [Schedule.Scenario] turns it
// into a scenario that runs with any manager on any engine. The scenario adds no requirements: the usual checks judge the run. [Draw]
// generates the random schedules of a soak.
package schedule

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/internal/model/faultkind"
)

// Schedule is what happens in a run. Instants count from the start of the manager.
type Schedule struct {
	// About describes the schedule, line by line.
	About []string
	// Clusters are the etcd clusters that the run starts.
	Clusters []harness.Spec
	// Watch lists the members that the manager is attached to at its start, at most one per cluster.
	Watch []harness.Ref
	// Steps are sorted by start time.
	Steps []Step
	// Until is the minimum length of the run. If it is zero, the schedule ends with its last step. [Parse] sets it if a fault has no "for".
	Until time.Duration
	// Trial, if it is not empty, makes the schedule a trial: a short run with one or two faults; see [harness.Scenario.Trial]. With
	// "startup" the first fault begins before the manager starts, and with "running" afterwards. A second fault hits the manager's recovery
	// from the first.
	Trial string
	// Within holds the user's limits under which the schedule is judged. They override the limits of the candidate.
	Within harness.Limits
	// Generated means that Stormwatch has drawn or shrunk the schedule. Its steps may then be impossible or miss the manager. For a
	// schedule that a user has written, that makes the run not judged; see [harness.Scenario.MustHit].
	Generated bool
	// Run is the run that the schedule was saved from.
	Run Run
}

// Run holds the settings and the result of the run that a schedule was saved from, such as a failed run. Zero fields are omitted.
type Run struct {
	Manager, Workload string
	Seed              uint64
	// Fails is the check that fails.
	Fails string
	// ZeroSeed means that the seed is 0. Without it, a Seed of 0 means that none is set.
	ZeroSeed bool
}

// lines returns r as lines of a schedule.
func (r Run) lines() (lines []string) {
	for _, line := range []struct{ word, value string }{
		{"manager", r.Manager},
		{"workload", r.Workload},
		{"seed", r.seed()},
		{"fails", r.Fails},
	} {
		if line.value != "" {
			lines = append(lines, line.word+" "+line.value)
		}
	}
	return lines
}

func (r Run) seed() string {
	if r.Seed == 0 && !r.ZeroSeed {
		return ""
	}
	return strconv.FormatUint(r.Seed, 10)
}

// Step is an action with its start time and duration.
type Step struct {
	At time.Duration
	// For is how long the step lasts. Zero means until the end of the schedule. An action that cannot be undone has no duration.
	For    time.Duration
	Action Action
}

// Action is what a step does.
type Action interface {
	// String is the action as an expression that Parse reads.
	String() string
	// Clusters are the names of the clusters that the action names.
	Clusters() []string
	// begin carries the action out. It returns a function that undoes it, or nil if there is nothing to undo, or an error if the action
	// is not possible now.
	begin(w *harness.World) (undo func(), err error)
}

// String prints the schedule as a text that [Parse] reads, and that plays in the same way.
func (s Schedule) String() string {
	var b strings.Builder
	for _, line := range s.About {
		fmt.Fprintln(&b, strings.TrimSpace("# "+line))
	}
	for _, line := range s.Run.lines() {
		fmt.Fprintln(&b, line)
	}
	if s.Generated && s.Run.Fails == "" { // the line "fails" implies it
		fmt.Fprintln(&b, "generated")
	}
	if limits := faultkind.Limits(s.Within).Values(); len(limits) > 0 {
		fmt.Fprintln(&b, "within", strings.Join(limits, " "))
	}
	for _, c := range s.Clusters {
		fmt.Fprintf(&b, "cluster %s %d", c.Name, c.Members)
		if c.TLS {
			b.WriteString(" tls")
		}
		if c.Auth {
			b.WriteString(" auth")
		}
		b.WriteString("\n")
	}
	for _, m := range s.Watch {
		fmt.Fprintf(&b, "watch %s\n", m)
	}
	if s.Trial != "" {
		fmt.Fprintf(&b, "trial %s\n", s.Trial)
	}
	for _, step := range s.Steps {
		fmt.Fprintln(&b, step)
	}
	if s.needsUntil() { // without this line, Parse would make the run longer
		s.Until = min(max(s.End(), time.Millisecond), maxDuration)
	}
	if s.Until > 0 {
		fmt.Fprintf(&b, "until %s\n", formatDuration(s.Until))
	}
	return b.String()
}

// Line prints the schedule on one line that [Parse] reads, without its comments and its [Run].
func (s Schedule) Line() string {
	s.About, s.Run = nil, Run{}
	return strings.ReplaceAll(strings.TrimSpace(s.String()), "\n", "; ")
}

// End returns when the schedule ends: Until, or the end of the last step if that is later.
func (s Schedule) End() time.Duration {
	end := s.Until
	for _, step := range s.Steps {
		end = max(end, step.At+step.For)
	}
	return end
}

func (s Step) String() string {
	if s.For > 0 {
		return fmt.Sprintf("%s for %s %s", formatDuration(s.At), formatDuration(s.For), s.Action)
	}
	return fmt.Sprintf("%s %s", formatDuration(s.At), s.Action)
}

// formatDuration prints a duration without zero units: "1m", not "1m0s".
func formatDuration(d time.Duration) string {
	text := d.String()
	if strings.HasSuffix(text, "m0s") {
		text = strings.TrimSuffix(text, "0s")
	}
	if strings.HasSuffix(text, "h0m") {
		text = strings.TrimSuffix(text, "0m")
	}
	return text
}

// sort sorts the steps by start time. Simultaneous steps keep their order.
func (s *Schedule) sort() {
	slices.SortStableFunc(s.Steps, func(a, b Step) int { return cmp.Compare(a.At, b.At) })
}
