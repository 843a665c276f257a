// Package judge turns a record into verdicts and an outcome. Of the packages below it, some prepare evidence for the checks in
// harness/oracle, and the others judge a scenario's requirements, or diagnose, rank or accept the verdicts.
//
// They work on recorded data, and never call a cluster or a client.
package judge
