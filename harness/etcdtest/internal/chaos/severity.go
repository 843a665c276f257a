package chaos

import "slices"

// IsMilder reports whether p is easier for the code under test than other: it has fewer faults, or the same number of milder faults.
func (p Plan) IsMilder(other Plan) bool { return slices.Compare(p.severity(), other.severity()) < 0 }

// severity returns the sort key of IsMilder: the number of faults, of incidents, and of faults that hinder lease renewals, and then the sum
// of the faults' positions in kinds.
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
