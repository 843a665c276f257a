// Package client groups the packages that start, observe and stop the client under test. The control client, which runs beside it,
// belongs here too.
//
// They may use the clusters, the judge and the model, but not package harness.
package client
