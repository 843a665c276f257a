package gobuild

import (
	"os"
	"regexp"
)

// Setting is a godebug line of a go.mod or a go.work.
type Setting struct{ Key, Value string }

var (
	toolchainRE = regexp.MustCompile(`(?m)^\s*toolchain[ \t]+([^\s/]+)`)
	// godebugRE also matches a line within a godebug block, because no other line of a go.work begins with KEY=VALUE.
	godebugRE = regexp.MustCompile(`(?m)^\s*(?:godebug[ \t]+)?(\w+)=([^\s/]*)`)
)

// WorkSettings returns the toolchain and godebug lines of a go.work. It reads the file itself, because go work edit -json leaves them out.
func WorkSettings(path string) (toolchain string, godebug []Setting) {
	content, _ := os.ReadFile(path) // go work edit reports the error
	if match := toolchainRE.FindStringSubmatch(string(content)); match != nil {
		toolchain = match[1]
	}
	for _, match := range godebugRE.FindAllStringSubmatch(string(content), -1) {
		godebug = append(godebug, Setting{Key: match[1], Value: match[2]})
	}
	return toolchain, godebug
}
