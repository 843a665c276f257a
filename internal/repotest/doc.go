// Package repotest has only tests. They check the repository as a whole: the documents and their commands, the workflows, and the layers.
package repotest
