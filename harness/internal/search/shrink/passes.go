package shrink

import (
	"regexp"
	"slices"
	"strconv"
	"time"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/schedule"
)

// dropUnrelatedSteps tries to keep only the steps that were active when the failure began, or else only those that had begun by then. at is
// that instant on the schedule's clock. One try often removes most steps, and that saves the longest runs of [search.dropSteps].
func (sr *search) dropUnrelatedSteps(at time.Duration) {
	begun := sr.best
	begun.Steps = slices.DeleteFunc(slices.Clone(begun.Steps), func(step schedule.Step) bool { return step.At > at })
	active := begun
	active.Steps = slices.DeleteFunc(slices.Clone(begun.Steps), func(step schedule.Step) bool {
		return !hasDuration(step.Action) || stepEnd(step, sr.best.End()) < at
	})
	candidates := slices.DeleteFunc([]schedule.Schedule{active, begun}, func(s schedule.Schedule) bool { return len(s.Steps) == 0 })
	sr.tryFirst(candidates...)
}

// dropAllSteps tries to remove all steps, and to let the run last for at least length.
func (sr *search) dropAllSteps(length time.Duration) {
	if len(sr.best.Steps) > 0 {
		none := withoutSteps(sr.best, 0, len(sr.best.Steps))
		none.Until = max(none.Until, length, minRunLength)
		sr.tryCandidate(none)
	}
}

// dropSteps tries to remove steps: first all of them, then halves, quarters and so on, then adjacent pairs, and finally single steps.
// Afterwards removing any single step makes the failure disappear, unless the search was stopped.
func (sr *search) dropSteps() {
	sr.dropAllSteps(0)
	for size := (len(sr.best.Steps) + 1) / 2; size > 2; size = (size + 1) / 2 {
		sr.dropWindows(size, size)
	}
	sr.dropWindows(2, 1)
	for before := -1; before != len(sr.best.Steps) && !sr.stopped(); {
		before = len(sr.best.Steps)
		sr.dropWindows(1, 1)
	}
}

// minRunLength is the minimum length of a run without steps. A zero-length run would show nothing.
const minRunLength = time.Second

// dropWindows tries to remove size consecutive steps, starting at every stride-th step. It leaves the removal of all steps to
// [search.dropAllSteps].
func (sr *search) dropWindows(size, stride int) {
	for from := 0; from < len(sr.best.Steps); {
		var candidates []schedule.Schedule
		for i := from; i < len(sr.best.Steps) && size < len(sr.best.Steps); i += stride {
			candidates = append(candidates, withoutSteps(sr.best, i, min(i+size, len(sr.best.Steps))))
		}
		i := sr.tryFirst(candidates...)
		if i < 0 {
			return
		}
		from += i * stride // continue at the step that has taken the place of the removed ones
	}
}

// withoutSteps returns a copy of the schedule without Steps[from:to].
func withoutSteps(s schedule.Schedule, from, to int) schedule.Schedule {
	s.Steps = slices.Delete(slices.Clone(s.Steps), from, to)
	return s
}

// dropClusters tries to remove each cluster, together with its steps.
func (sr *search) dropClusters() {
	for i := len(sr.best.Clusters) - 1; i >= 0; i-- {
		if len(sr.best.Clusters) > 1 {
			sr.tryCandidate(withoutCluster(sr.best, sr.best.Clusters[i].Name))
		}
	}
}

func withoutCluster(s schedule.Schedule, name string) schedule.Schedule {
	s.Clusters = slices.DeleteFunc(slices.Clone(s.Clusters), func(c harness.Spec) bool { return c.Name == name })
	s.Watch = slices.DeleteFunc(slices.Clone(s.Watch), func(m harness.Ref) bool { return m.Cluster == name })
	if len(s.Watch) == 0 {
		s.Watch = []harness.Ref{{Cluster: s.Clusters[0].Name, Member: harness.RoleLeader}}
	}
	var steps []schedule.Step
	for _, step := range s.Steps {
		if apply, ok := step.Action.(schedule.Apply); ok {
			apply.Names = slices.DeleteFunc(slices.Clone(apply.Names), func(n string) bool { return n == name })
			if len(apply.Names) == 0 {
				continue
			}
			step.Action = apply
		}
		if !slices.Contains(step.Action.Clusters(), name) {
			steps = append(steps, step)
		}
	}
	s.Steps = steps
	return s
}

// simplifyClusters tries to remove watch lines, to reduce the number of members, and to turn off TLS and authentication.
func (sr *search) simplifyClusters() {
	for i := len(sr.best.Watch) - 1; i >= 0 && len(sr.best.Watch) > 1; i-- {
		s := sr.best
		s.Watch = slices.Delete(slices.Clone(s.Watch), i, i+1)
		sr.tryCandidate(s)
	}
	for i := range sr.best.Clusters {
		var fewer []schedule.Schedule
		for n := 1; n < sr.best.Clusters[i].Members; n += 2 {
			fewer = append(fewer, withClusterSize(sr.best, i, n))
		}
		sr.tryFirst(fewer...)
		sr.tryClusterChange(i, func(c *harness.Spec) { c.TLS, c.Auth = false, false })
		sr.tryClusterChange(i, func(c *harness.Spec) { c.TLS = false })
		sr.tryClusterChange(i, func(c *harness.Spec) { c.Auth = false })
	}
}

// tryClusterChange tries a change to a cluster.
func (sr *search) tryClusterChange(i int, to func(*harness.Spec)) {
	s := sr.best
	s.Clusters = slices.Clone(s.Clusters)
	to(&s.Clusters[i])
	if s.Clusters[i] != sr.best.Clusters[i] {
		sr.tryCandidate(s)
	}
}

// withClusterSize returns the schedule with n members in a cluster. References to removed members move to remaining ones.
func withClusterSize(s schedule.Schedule, cluster, n int) schedule.Schedule {
	s.Clusters = slices.Clone(s.Clusters)
	s.Clusters[cluster].Members = n
	member := regexp.MustCompile(`\b` + regexp.QuoteMeta(s.Clusters[cluster].Name) + `/m([0-9]+)\b`)
	text := member.ReplaceAllStringFunc(s.String(), func(m string) string {
		number, err := strconv.Atoi(member.FindStringSubmatch(m)[1])
		if err != nil || number <= n {
			return m
		}
		return s.Clusters[cluster].Name + "/m" + strconv.Itoa((number-1)%n+1)
	})
	if renamed, err := schedule.Parse(text); err == nil {
		return renamed
	}
	return s
}
