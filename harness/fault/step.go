package fault

// step is a fault that another one injects, as LoseQuorum does with Kill. The user's limit for the whole applies to it.
type step struct {
	Fault
	whole string
}

// StepOf returns the name of the composite fault that s is part of, such as LoseQuorum.
func (s step) StepOf() string { return s.whole }
