package schedule

import (
	"slices"
	"strings"

	"github.com/stormwatch/stormwatch/harness/internal/model/faultkind"
)

// maxAlone limits the result of [Schedule.FaultsAlone], and so the cost of the reruns.
const maxAlone = 10

// FaultsAlone returns a schedule for each of the first ten different faults, with only that fault and the steps that it needs. The time
// that a manager gets for one fault can hide its failure under another, and such a failure shows when that fault is alone. FaultsAlone
// returns nothing for a trial, or for a schedule with only one fault.
func (s Schedule) FaultsAlone() (all []Schedule) {
	if s.Trial != "" || s.numFaults() < 2 {
		return nil
	}

	seen := map[string]bool{}
	for i, step := range s.Steps {
		name := step.faultName()
		// A backup only prepares a restore.
		if name == "" || name == "Backup" || len(all) == maxAlone {
			continue
		}

		alone := s.keepOnly(i)
		step.At = 0 // a repetition of a fault must not use up the reruns
		isNew := !seen[step.String()] && len(alone.Steps) < len(s.Steps)
		if isNew {
			seen[step.String()] = true
			all = append(all, alone)
		}
	}
	return all
}

// keepOnly returns the schedule with only the step at this index, and the steps that it needs. It lasts as long as the whole schedule.
func (s Schedule) keepOnly(index int) Schedule {
	kept := s.Steps[index]
	alone := s
	alone.About = nil
	alone.Until = s.End()
	alone.Steps = []Step{kept}
	namesNewMember := alone.checkMembers() != nil
	reload := s.reloadFor(index)

	alone.Steps = nil
	for i, step := range s.Steps {
		_, isRival := step.Action.(Rival)
		name := step.faultName()
		isEarlierFault := name != "" && i < index && step.sharesCluster(kept)
		makesBackup := name == "Backup" && strings.HasPrefix(kept.faultName(), "Restore")
		addsMember := namesNewMember && (name == "AddMember" || name == "AddLearner")
		// A client misses its progress responses only while no events arrive.
		_, isRest := step.Action.(Rest)
		keepsQuiet := isRest && strings.HasPrefix(kept.faultName(), "DropProgress") && step.sharesCluster(kept)
		meetsRival := isRival && step.overlaps(kept)
		prepares := isEarlierFault && (makesBackup || addsMember)
		accompanies := i == reload || meetsRival || keepsQuiet
		if i == index || prepares || accompanies {
			alone.Steps = append(alone.Steps, step)
		}
	}

	// By default, the manager starts where the first fault hits. That is now another fault.
	if slices.Equal(s.Watch, s.defaultWatch()) {
		alone.Watch = alone.defaultWatch()
	}
	return alone
}

// reloadFor returns the index of the step that gives the manager the credentials that the fault at this index has changed, or -1.
func (s Schedule) reloadFor(index int) int {
	fault := s.Steps[index]
	if !faultkind.Of(fault.faultName()).Is(faultkind.Reload) {
		return -1
	}

	for i := index + 1; i < len(s.Steps); i++ {
		if _, isApply := s.Steps[i].Action.(Apply); isApply && s.Steps[i].sharesCluster(fault) {
			return i
		}
	}
	return -1
}

// overlaps reports whether two steps can be active at the same time. A step without a length may last until the end of the schedule. For
// example, RefuseRequest stays active until the manager sends its request.
func (s Step) overlaps(other Step) bool {
	endsBefore := func(a, b Step) bool { return a.For > 0 && a.At+a.For < b.At }
	return !endsBefore(s, other) && !endsBefore(other, s)
}

func (s Step) sharesCluster(other Step) bool {
	return slices.ContainsFunc(s.Action.Clusters(), func(name string) bool { return slices.Contains(other.Action.Clusters(), name) })
}

func (s Schedule) numFaults() (n int) {
	for _, step := range s.Steps {
		if step.faultName() != "" {
			n++
		}
	}
	return n
}

// faultName returns the name of the step's fault, or "" if the step injects none.
func (s Step) faultName() string {
	if inject, ok := s.Action.(Inject); ok {
		return inject.Fault.Name()
	}
	return ""
}
