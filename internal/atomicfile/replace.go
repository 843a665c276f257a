package atomicfile

import (
	"fmt"
	"os"
)

// CheckReplace returns an error if writing the file would destroy content that this program did not write, as judged by ours. Call it
// before writing to a file whose name the user did not choose.
func CheckReplace(name string, ours func(content string) bool) error {
	if _, err := os.Lstat(name); err != nil {
		// Either the file is missing, or writing it will fail with the same error.
		return nil
	}
	if info, err := os.Stat(name); err == nil && info.Mode().IsRegular() {
		content, err := os.ReadFile(name)
		if err != nil || len(content) == 0 || ours(string(content)) {
			return err
		}
	}
	return fmt.Errorf("%s exists, and this command did not write it", name)
}

// Differs reports whether a file exists with other content.
func Differs(name string, content []byte) bool {
	return CheckReplace(name, func(existing string) bool { return existing == string(content) }) != nil
}
