//go:build unix && !linux

package supervisor

import (
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
)

// adopt does nothing, since only Linux supports it. So a program's orphans are not found here.
func adopt() {}

// children returns the processes that have been started, by the id of their parent.
func children() map[string][]string {
	of := map[string][]string{}
	table, _ := exec.Command("ps", "-A", "-o", "pid=,ppid=").Output()
	for line := range strings.Lines(string(table)) {
		if f := strings.Fields(line); len(f) == 2 {
			of[f[1]] = append(of[f[1]], f[0])
		}
	}
	return of
}

// name returns the name of the file that a process runs.
func name(id int) string {
	text, _ := exec.Command("ps", "-o", "comm=", "-p", strconv.Itoa(id)).Output()
	return filepath.Base(strings.TrimSpace(string(text)))
}
