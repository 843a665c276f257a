// Package unexported lets the packages above package harness set fields of its types that users should not see. Package harness assigns
// the functions when it is initialized.
package unexported

// FixIntervals marks a *harness.Candidate as code whose intervals do not follow a suggested timing.
var FixIntervals func(candidate any)

// SetTerms makes a *harness.Plan enable its fault point with failpoint's terms. The plan's switches must list the decisions that the terms
// can yield, all at that point.
var SetTerms func(plan any, terms string)
