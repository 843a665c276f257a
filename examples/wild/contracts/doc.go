// Package contracts runs unmodified libraries through the ready-made tests of package contract. The results and their causes are in
// examples/wild/README.md.
//
// Each test accepts its known failures with Options.Known. To see the report of those failures, select the test with -run and add -v.
// Otherwise the test also checks that the page above describes its results correctly.
package contracts
