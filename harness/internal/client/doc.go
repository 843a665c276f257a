// Package client groups the packages that start, observe and stop the client under test, and the control client that runs beside it. Begin
// with package managers.
//
// These packages may import the clusters, the judge and the model, but not package harness.
package client
