package oracle

import "github.com/stormwatch/stormwatch/harness/internal/model/check"

// optional is a check that only some runs have a verdict of.
type optional interface{ applies(*manager) bool }

// isJudgedBy reports whether the run has a verdict of a check. A trial is too short for any check but its own.
func (m *manager) isJudgedBy(o Oracle) bool {
	if m.Trial != nil {
		return o == Recovery{} && m.Trial.Job == nil // a job is judged by its exit
	}
	return m.hasEvidenceFor(o)
}

func (m *manager) hasEvidenceFor(o Oracle) bool {
	one, isOptional := o.(optional)
	return !isOptional || one.applies(m)
}

// The checks of controllers and of trials begin here, so that no other run enters their files.

// Name is "end state".
func (EndState) Name() string { return check.EndState }

func (EndState) applies(m *manager) bool { return m.Replica }

// Name is "recovery".
func (Recovery) Name() string { return check.Recovery }

func (Recovery) applies(m *manager) bool { return m.Trial != nil }
