// Package cart does not compile until its file is replaced.
package cart

const source string = 0
