package check

import "github.com/stormwatch/stormwatch/harness/internal/model/rule"

// An optional check applies only to some runs. In other runs it produces no verdict at all, not even a skipped one.
type optional interface{ applies(*manager) bool }

// isJudgedBy reports whether the run gets a verdict from the check o. A trial gets one only from [Recovery], because it is too short for
// the other checks.
func (m *manager) isJudgedBy(o Check) bool {
	if m.Trial != nil {
		return o == Recovery{} && m.Trial.Job == nil // a job is judged separately, when it exits
	}
	return m.hasEvidenceFor(o)
}

func (m *manager) hasEvidenceFor(o Check) bool {
	one, isOptional := o.(optional)
	return !isOptional || one.applies(m)
}

// The Name and applies methods of EndState and Recovery are here because every run calls them. This way, a run to which those checks do not
// apply executes no code in kubernetes_endstate.go or trials.go.

// Name is "end state".
func (EndState) Name() string { return rule.EndState }

func (EndState) applies(m *manager) bool { return m.Kubernetes.IsReplica }

// Name is "recovery".
func (Recovery) Name() string { return rule.Recovery }

func (Recovery) applies(m *manager) bool { return m.Trial != nil }
