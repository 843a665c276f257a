package supervisor

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"golang.org/x/sys/unix"
)

// system adopts orphans in any session, and knows the name of a script.
var system = processTable{
	adopt: func() { _ = unix.Prctl(unix.PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0) }, // needs Linux 3.4
	list: func() (all []process) {
		dirs, _ := filepath.Glob("/proc/[0-9]*") // with /stat in the pattern, Glob would read every one of these directories
		for _, dir := range dirs {
			text, _ := os.ReadFile(filepath.Join(dir, "stat"))                   // nothing if it has ended
			f := strings.Fields(string(text[bytes.LastIndexByte(text, ')')+1:])) // after the name come the state, the parent and the group
			if len(f) > 2 && f[0] != "Z" {
				all = append(all, newProcess(filepath.Base(dir), f[1], f[2]))
			}
		}
		return all
	},
	name: func(id int) string {
		text, _ := os.ReadFile(fmt.Sprintf("/proc/%d/comm", id)) // nothing if it has ended
		return strings.TrimSpace(string(text))
	},
}
