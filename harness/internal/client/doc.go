// Package client groups the packages that start, observe and stop the client under test. What runs beside that client belongs here too:
// its HAProxy, its Kubernetes API server and the control client.
//
// They may use the clusters, the judge and the model, but not package harness.
package client
