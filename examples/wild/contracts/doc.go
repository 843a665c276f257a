// Package contracts runs unmodified libraries through the ready-made tests of package contract. The results and their causes are in
// docs/track-record/contracts.md.
//
// A test fails and prints its stories if the flag -run names it. Otherwise it passes as long as that page is right about it.
package contracts
