// Package judge groups the packages that lead from a record to a named problem. Some prepare evidence for the checks in harness/oracle,
// and the others diagnose, rank or accept their verdicts.
//
// They work on recorded data, and never call a cluster or a client.
package judge
