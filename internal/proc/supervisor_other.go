//go:build !unix

package proc

import (
	"context"
	"errors"
	"time"

	"github.com/stormwatch/stormwatch/internal/redact"
)

// Program is a running program. On this platform, none can be started.
type Program struct{}

// Options say what to start.
type Options struct {
	Command, Dir string
	Env, Hosts   []string
	Output, Log  func(line string)
	Copy         func(line string)
	Read         func([]byte)
}

var errUnix = errors.New("a program can be started on Linux and macOS only")

// Start returns an error.
func Start(Options) (*Program, error) { return nil, errUnix }

func (*Program) WriteLine(string) error               { return errUnix }
func (*Program) PartialLines(redact.Secrets) []string { return nil }
func (*Program) Container() string                    { return "" }
func (*Program) CloseInput()                          {}
func (*Program) Await()                               {}
func (*Program) Ended() <-chan struct{}               { return nil }
func (*Program) ExitStatus() string                   { return "" }
func (*Program) Succeeded() bool                      { return false }
func (*Program) End(time.Duration)                    {}
func (*Program) Kill()                                {}
func (*Program) Pause()                               {}
func (*Program) Resume()                              {}
func (*Program) HangDisk(bool) error                  { return errUnix }

// Runner runs a command repeatedly. It is not supported on this platform.
type Runner struct{}

// NewRunner returns an error.
func NewRunner(string, string, []string, ...string) (*Runner, error) { return nil, errUnix }

func (*Runner) Run(context.Context, time.Duration) (Result, error) { return Result{}, errUnix }
func (*Runner) Close()                                             {}
