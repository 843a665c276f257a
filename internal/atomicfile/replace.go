package atomicfile

import (
	"fmt"
	"os"
)

// CheckReplace returns an error if writing a file would destroy content that is not ours. It is for names that the user did not choose.
func CheckReplace(name string, ours func(content string) bool) error {
	if _, err := os.Lstat(name); err != nil {
		return nil // it is missing, or writing it will fail too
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
