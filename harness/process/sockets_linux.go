package process

import "fmt"

// shortPath returns a path to a file in an open directory. The path is short enough for a socket, however long the directory's name is.
func shortPath(dir uintptr, file string) string {
	return fmt.Sprintf("/proc/self/fd/%d/%s", dir, file)
}
