package proc

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"
)

// threadsField is the index of the number of threads among the fields that follow the name in /proc/ID/stat.
const threadsField = 17

// system is the process table of Linux, read from /proc. Unlike the portable one, it adopts orphans, and reports a script's own name rather
// than its interpreter's.
var system = processTable{
	adopt: func() { _ = unix.Prctl(unix.PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0) }, // needs Linux 3.4
	list: func() (all []process) {
		// Leave /stat out of the pattern. With it, Glob would list the contents of every one of these directories.
		dirs, _ := filepath.Glob("/proc/[0-9]*")
		for _, dir := range dirs {
			text, _ := os.ReadFile(filepath.Join(dir, "stat"))                   // empty if the process has ended
			f := strings.Fields(string(text[bytes.LastIndexByte(text, ')')+1:])) // after the name come the state, the parent and the group
			if len(f) <= threadsField {
				continue
			}
			// A process whose main thread has ended is shown as a zombie, although its other threads still run.
			threads, _ := strconv.Atoi(f[threadsField])
			if f[0] != "Z" || threads > 1 {
				all = append(all, newProcess(filepath.Base(dir), f[1], f[2]))
			}
		}
		return all
	},
	name: func(id int) string {
		text, _ := os.ReadFile(fmt.Sprintf("/proc/%d/comm", id)) // empty if the process has ended
		return strings.TrimSpace(string(text))
	},
}
