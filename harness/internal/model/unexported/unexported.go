// Package unexported lets the packages above package harness set fields of its types that users should not see. Package harness assigns
// the functions when it is initialized.
package unexported

// FixIntervals marks a *harness.Candidate as a manager whose intervals are fixed, and so ignore the timing that the harness suggests.
var FixIntervals func(candidate any)

// SetTerms makes a *harness.Plan enable its failpoint with terms in the syntax of pingcap/failpoint. The plan's switches must list every
// decision that the terms can yield, and must all refer to that failpoint.
var SetTerms func(plan any, terms string)
