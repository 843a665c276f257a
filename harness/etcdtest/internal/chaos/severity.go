package chaos

import "slices"

// IsMilder reports whether a plan asks less of the code under test than another: it has fewer faults, or as many and milder ones.
func (p Plan) IsMilder(other Plan) bool { return slices.Compare(p.severity(), other.severity()) < 0 }

// severity returns what orders plans, the most important first.
func (p Plan) severity() []int {
	var incidents, obstructions, positions int
	for _, f := range p {
		if f.fault.isIncident() {
			incidents++
		}
		if f.fault.obstructs {
			obstructions++
		}
		positions += slices.Index(kinds, f.fault)
	}
	return []int{len(p), incidents, obstructions, positions}
}
