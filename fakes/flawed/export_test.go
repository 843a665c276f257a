package flawed

import (
	"slices"

	"github.com/stormwatch/stormwatch/harness"
)

// WithBoth returns the manager old with the changed trait of the manager added too. It has the workloads and the proof of the latter.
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
