// Package gobuild runs the user's go command.
package gobuild

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"strings"
)

// ErrNoGo is returned where there is no go command.
var ErrNoGo = errors.New("no Go toolchain is on the PATH")

// Command is where and how the go command runs.
type Command struct {
	// Dir is its working directory; empty: the current one. Env is added to its environment.
	Dir string
	Env []string
	// Compiled is called after each package that go build -v names; it may be nil.
	Compiled func()
}

// Run runs go with some arguments and returns what it prints. An error contains what it printed to its standard error.
func (c Command) Run(ctx context.Context, args ...string) (string, error) {
	if _, err := exec.LookPath("go"); err != nil {
		return "", ErrNoGo
	}
	cmd := exec.CommandContext(ctx, "go", args...)
	cmd.Dir, cmd.Env = c.Dir, append(append(os.Environ(), "CGO_ENABLED=0"), c.Env...)
	var out bytes.Buffer
	stderr := progressWriter{onPackage: c.Compiled}
	cmd.Stdout, cmd.Stderr = &out, &stderr
	if err := cmd.Run(); err != nil {
		return "", fmt.Errorf("go %s: %w: %s", args[0], err, strings.TrimSpace(stderr.text.String()+stderr.line.String()))
	}
	return strings.TrimSpace(out.String()), nil
}

// progressWriter takes the standard error of go build -v. It calls onPackage for each package that is named there, and keeps the rest as
// the error text.
type progressWriter struct {
	onPackage  func() // may be nil
	line, text bytes.Buffer
}

func (p *progressWriter) Write(b []byte) (int, error) {
	for _, c := range b {
		p.line.WriteByte(c)
		if c != '\n' {
			continue
		}
		switch {
		case bytes.HasPrefix(p.line.Bytes(), []byte("go: downloading ")):
		case bytes.ContainsAny(p.line.Bytes(), " \t"):
			p.text.Write(p.line.Bytes())
		case p.onPackage != nil:
			p.onPackage()
		}
		p.line.Reset()
	}
	return len(b), nil
}
