package isolate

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

// repeatInputs reads the inputs in a child's log, which makes them inputs of this process.
func repeatInputs(path string) {
	log, _ := os.ReadFile(path) // there is none unless go test may cache the result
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

// repeatOpen opens only a regular file or a folder, since a pipe or a device may block. Stat logs any other, also a missing one.
func repeatOpen(file string) {
	info, err := os.Stat(file)
	if err != nil || info.Mode().Type()&^os.ModeDir != 0 {
		return
	}
	if f, err := os.Open(file); err == nil {
		f.Close()
	}
}
