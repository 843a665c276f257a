// Package internal groups the packages that only the command uses, such as its configuration file and its child processes.
//
// Code that a Go test needs to run a scenario belongs in harness/internal.
package internal
