package program

import (
	"regexp"
	"strings"
)

// RuntimeFault matches the start of a line in which a runtime reports an error that no program raises on purpose. A line of a log that
// only mentions such an error does not match.
var RuntimeFault = regexp.MustCompile(`(?m)^(` + strings.Join([]string{
	`signal: segmentation fault`, // the exit status
	`(.*: line \d+: +\d+ Segmentation fault|Segmentation fault( \(core dumped\))?$)`, // a shell, about its child
	`panic: (runtime error|assignment to entry in nil map)`,                          // Go
	`SIGSEGV: segmentation violation|\[signal SIGSEGV: `,                             // Go
	`(Exception in thread .* |Caused by: )?java\.lang\.NullPointerException`,         // Java
	`# +SIGSEGV \(0x`, // Java
	`TypeError: Cannot (read|destructure) propert`,                 // Node
	`(Attribute|Type)Error: 'NoneType' object|UnboundLocalError: `, // Python
}, "|") + `)`)

// JobHint follows the description of an exit for which [Program.MayBeJob] holds.
const JobHint = "\nIf it is meant to do its work and exit, add --job"

// MayBeJob reports whether a program that has exited did so as a job would.
func (p *Program) MayBeJob() bool { return !p.Exec.Kubernetes && p.Process().Succeeded() }
