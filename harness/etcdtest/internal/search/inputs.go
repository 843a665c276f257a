package search

import (
	"flag"
	"os"
	"path/filepath"
	"strings"
)

// go test reuses a pass until an input of the test changes: a file or an environment variable that its process has read. Package testing
// logs the inputs in the file that inputsFlag names, with lines such as "open testdata/want".
const (
	inputsFlag = "test.testlogfile"
	inputsFile = "etcdtest-inputs"
)

func logsInputs() bool { return flag.Lookup(inputsFlag).Value.String() != "" }

// repeatInputs accesses each file and environment variable in a child's input log. That makes them inputs of this process, so that go test
// discards its cached result when they change.
func repeatInputs(path string) {
	log, _ := os.ReadFile(path) // the log is missing if go test does not cache this test
	dir := startDir
	for line := range strings.SplitSeq(string(log), "\n") {
		operation, name, _ := strings.Cut(line, " ")
		file := name
		if !filepath.IsAbs(file) {
			file = filepath.Join(dir, name)
		}

		switch operation {
		case "getenv":
			_ = os.Getenv(name)
		case "chdir":
			dir = file
			_, _ = os.Stat(file)
		case "stat":
			_, _ = os.Stat(file)
		case "open":
			repeatOpen(file)
		}
	}
}

// repeatOpen opens a file so that package testing logs it as an input. It opens only regular files and directories, because opening a pipe
// or a device may block. For any other file, or a missing one, the call of Stat is logged instead.
func repeatOpen(file string) {
	info, err := os.Stat(file)
	if err != nil || info.Mode().Type()&^os.ModeDir != 0 {
		return
	}
	if f, err := os.Open(file); err == nil {
		f.Close()
	}
}
