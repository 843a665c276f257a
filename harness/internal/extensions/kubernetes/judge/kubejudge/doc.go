// Package kubejudge and its subpackages hold the parts of the judge that apply only to Kubernetes controllers. Begin reading at
// [TraceHits], which attributes a failure to the fault that caused it. Package objects finds the failures.
package kubejudge
