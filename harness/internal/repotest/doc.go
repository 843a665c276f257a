// Package repotest has only tests. They check the repository as a whole: the documents and their commands, the CI workflows, the nightly
// run, and the import rules between packages.
package repotest
