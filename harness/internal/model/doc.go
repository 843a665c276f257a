// Package model groups what the other layers of the harness share: the state of a run, the data in its record, and the kinds of faults
// and requests.
//
// A package belongs here if several layers need it, and it needs none of them.
package model
