package subprocess

import (
	"regexp"
	"strings"
)

// RuntimeFault matches the start of a line in which a language runtime reports an error that no program raises on purpose, such as a nil
// dereference. It does not match a log line that only mentions such an error.
var RuntimeFault = regexp.MustCompile(`(?m)^(` + strings.Join([]string{
	`signal: segmentation fault`, // the exit status
	`(.*: line \d+: +\d+ Segmentation fault|Segmentation fault( \(core dumped\))?$)`, // a shell whose child crashed
	`panic: (runtime error|assignment to entry in nil map)`,                          // Go
	`SIGSEGV: segmentation violation|\[signal SIGSEGV: `,                             // Go
	`(Exception in thread .* |Caused by: )?java\.lang\.NullPointerException`,         // Java
	`# +SIGSEGV \(0x`, // Java
	`TypeError: Cannot (read|destructure) propert`,                 // Node
	`(Attribute|Type)Error: 'NoneType' object|UnboundLocalError: `, // Python
}, "|") + `)`)

// JobHint is appended to the description of an exit if [Program.MayBeJob] is true.
const JobHint = "\nIf it is meant to do its work and exit, add --job"

// MayBeJob reports whether a program that has exited may be a job: it exited with status 0, and is not a Kubernetes controller.
func (p *Program) MayBeJob() bool { return !p.Exec.Kubernetes && p.Process().Succeeded() }
