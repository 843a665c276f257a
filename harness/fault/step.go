package fault

// step is a fault that is injected as part of a composite fault, as Kill is by LoseQuorum. A user's limit for the composite fault also
// applies to its steps.
type step struct {
	Fault
	whole string
}

// StepOf returns the name of the composite fault that s is part of, such as LoseQuorum.
func (s step) StepOf() string { return s.whole }
