// Package fidelity tests that a fault looks to a client like the real operation that it stands for. The other tests compare our engines
// with each other, so a wrong model passes them all.
package fidelity
