//go:build unix

package proc

import (
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
)

// process is a process that has not ended.
type process struct{ id, parent, group int }

// processTable is what an operating system offers to find the processes of a program.
type processTable struct {
	// adopt makes this process the parent of its orphaned descendants, if the system can.
	adopt func()
	list  func() []process
	// name returns the name of the file that a process runs.
	name func(id int) string
}

// portable lists processes with ps, and so works on every Unix. It cannot adopt orphans, so they are found only by their process group.
var portable = processTable{
	adopt: func() {},
	list: func() (all []process) {
		table, _ := exec.Command("ps", "-A", "-o", "stat=", "-o", "pid=", "-o", "ppid=", "-o", "pgid=").Output()
		for line := range strings.Lines(string(table)) {
			if f := strings.Fields(line); len(f) == 4 && !strings.HasPrefix(f[0], "Z") {
				all = append(all, newProcess(f[1], f[2], f[3]))
			}
		}
		return all
	},
	name: func(id int) string {
		text, _ := exec.Command("ps", "-o", "comm=", "-p", strconv.Itoa(id)).Output()
		return filepath.Base(strings.TrimSpace(string(text)))
	},
}

func newProcess(id, parent, group string) (p process) {
	p.id, _ = strconv.Atoi(id)
	p.parent, _ = strconv.Atoi(parent)
	p.group, _ = strconv.Atoi(group)
	return p
}

// programProcesses returns the processes of the program that a guardian supervises, parents first. They are the guardian's descendants, the
// members of the given process groups, and every process that shares a group with any of these. The guardian's own group is left out, since
// it has only the guardian and its runs of ps.
func programProcesses(guardian int, groups ...int) (found []process) {
	left := slices.DeleteFunc(system.list(), func(p process) bool { return p.group == guardian })
	for before := -1; len(found) > before; {
		before = len(found)
		left = slices.DeleteFunc(left, func(p process) bool {
			belongs := p.parent == guardian || slices.Contains(groups, p.group) ||
				slices.ContainsFunc(found, func(f process) bool { return f.id == p.parent || f.group == p.group })
			if belongs {
				found = append(found, p)
			}
			return belongs
		})
	}
	return found
}
