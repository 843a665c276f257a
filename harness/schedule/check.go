package schedule

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/stormwatch/stormwatch/harness"
)

// These are the limits of [Parse].
const (
	maxClusters  = 30
	maxSteps     = 20_000
	maxDuration  = 7 * 24 * time.Hour
	maxPartBytes = 10_000 // the length of one step or other statement
	maxErrors    = 20     // Parse stops reading after this many errors
)

// checkSize returns an error if the schedule has too many clusters or steps.
func (s Schedule) checkSize() error {
	switch {
	case len(s.Clusters) > maxClusters:
		return fmt.Errorf("the schedule has more than %d clusters", maxClusters)
	case len(s.Steps) > maxSteps:
		return fmt.Errorf("the schedule has more than %d steps", maxSteps)
	}
	return nil
}

// Check returns an error for a schedule that cannot be run: it names a cluster or a member that it does not have, the manager would have to
// be attached to two members of one cluster, or a step uses the manager after it was closed.
func (s Schedule) Check() error { return errors.Join(s.checkSteps(), s.checkMembers()) }

// checkMembers returns an error if the schedule names a member that neither its cluster nor any step creates.
func (s Schedule) checkMembers() error {
	sizes := map[string]int{}
	for _, c := range s.Clusters {
		sizes[c.Name] = c.Members
	}

	var errs []error
	check := func(line string, m harness.Ref) {
		size, known := sizes[m.Cluster]
		number, _ := strconv.Atoi(strings.TrimPrefix(m.Member, "m")) // zero for a role such as "leader"
		if known && number > size && len(errs) < maxErrors {
			errs = append(errs, fmt.Errorf("%s: there is no member %s; the last member of %s is m%d", line, m, m.Cluster, size))
		}
	}

	// Check the watch lines against the initial cluster sizes, because the manager starts before any step adds a member.
	for _, m := range s.Watch {
		check("watch "+m.String(), m)
	}
	for _, step := range s.Steps {
		inject, _ := step.Action.(Inject)
		if name := inject.Fault.Name(); name == "AddMember" || name == "AddLearner" {
			sizes[inject.Clusters()[0]]++
		}
	}
	for _, step := range s.Steps {
		inject, _ := step.Action.(Inject)
		member, _ := inject.Fault.Member()
		group, others := inject.Fault.Groups()
		for _, m := range slices.Concat(group, others, []harness.Ref{member}) {
			check(step.String(), m)
		}
	}
	return errors.Join(errs...)
}

// checkSteps is [Schedule.Check] without [Schedule.checkMembers].
func (s Schedule) checkSteps() error {
	var clusters []string
	for _, c := range s.Clusters {
		clusters = append(clusters, c.Name)
	}
	var errs []error
	has := func(what fmt.Stringer, name string) {
		if !slices.Contains(clusters, name) {
			errs = append(errs, fmt.Errorf("%s: no cluster is called %q; there are %s", what, name, strings.Join(clusters, ", ")))
		}
	}
	attached := map[string]bool{}
	for _, m := range s.Watch {
		has(m, m.Cluster)
		if attached[m.Cluster] {
			errs = append(errs,
				fmt.Errorf("watch %s: the client is attached to one member per cluster, and %s already has one", m, m.Cluster))
		}
		if m.Member == harness.RoleWatched {
			errs = append(errs, fmt.Errorf("watch %s: no member is watched until the client has started", m))
		}
		attached[m.Cluster] = true
	}
	for _, step := range s.Steps {
		for _, name := range step.Action.Clusters() {
			has(step, name)
		}
	}
	errs = append(errs, s.checkManagers())
	if s.Trial != "" {
		errs = append(errs, s.checkTrial())
	}
	return errors.Join(errs...)
}

// checkManagers returns an error if there are two rivals, or a step uses the manager after its Close.
func (s Schedule) checkManagers() error {
	var closed *Step
	rivals := 0
	for _, e := range s.Events() {
		step := s.Steps[e.Step]
		switch step.Action.(type) {
		case Rival, Close, Apply:
		default:
			continue
		}
		if e.Undo {
			continue
		}
		if closed != nil {
			return fmt.Errorf("%s: the client was already closed by %s", step, closed)
		}
		switch step.Action.(type) {
		case Rival:
			if rivals++; rivals > 1 {
				return fmt.Errorf("%s: a run can have only one rival", step)
			}
		case Close:
			closed = &step
		}
	}
	return nil
}
