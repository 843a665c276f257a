// Package contracts runs unmodified libraries through the ready-made tests of package contract. The results and their causes are in
// docs/track-record/contracts.md.
//
// Each test accepts its failures with Options.Known. To see their stories, name it with -run and add -v. Otherwise it also checks that the
// page is right about it.
package contracts
