package supervisor

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"golang.org/x/sys/unix"
)

// adopt makes this process the parent of its orphaned descendants, in any session.
func adopt() { _ = unix.Prctl(unix.PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0) } // needs Linux 3.4

// children returns the processes that have been started, by the id of their parent.
func children() map[string][]string {
	of := map[string][]string{}
	stats, _ := filepath.Glob("/proc/[0-9]*/stat")
	for _, file := range stats {
		text, _ := os.ReadFile(file)                                         // nothing if it has ended
		f := strings.Fields(string(text[bytes.LastIndexByte(text, ')')+1:])) // after the name come the state and the parent
		if len(f) > 1 && f[0] != "Z" {
			of[f[1]] = append(of[f[1]], filepath.Base(filepath.Dir(file)))
		}
	}
	return of
}

// name returns the name of the file that a process runs, even if it is a script.
func name(id int) string {
	text, _ := os.ReadFile(fmt.Sprintf("/proc/%d/comm", id)) // nothing if it has ended
	return strings.TrimSpace(string(text))
}
