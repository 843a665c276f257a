// Package redact keeps secrets out of what is printed or saved.
//
// [Hide] recognizes a secret in a command or a URL by its place, such as after --password. [Secrets] remembers the values from such places,
// and hides them in any text, such as a program's log.
package redact
