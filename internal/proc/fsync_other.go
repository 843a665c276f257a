//go:build !linux

package proc

import (
	"errors"
	"syscall"
)

func onOwnThread(f func()) { go f() }

func listen() (int, error) {
	return -1, errors.New("only Linux can intercept a program's file syncs")
}

func (p *Trapped) close() {}

// Sync is an intercepted fsync or fdatasync call. This platform cannot intercept them.
type Sync struct{ File string }

// Continue does nothing.
func (Sync) Continue() {}

// Answer does nothing.
func (Sync) Answer(syscall.Errno) {}

// Each returns at once.
func (p *Trapped) Each(func(Sync), func()) {}
