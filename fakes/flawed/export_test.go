package flawed

import (
	"slices"

	"github.com/stormwatch/stormwatch/harness"
)

// WithBoth returns a manager that has the flaws of both flawed managers named old and added. It takes its workloads, and the scenario that
// proves its flaw, from the manager named added.
func WithBoth(old, added string) harness.Candidate {
	rows := table()
	find := func(name string) row { return rows[slices.IndexFunc(rows, func(r row) bool { return r.name == name })] }
	first := find(old)
	second := find(added)

	both := second
	both.mutate = func(t *traits) {
		first.mutate(t)
		second.mutate(t)
	}
	return both.candidate()
}
