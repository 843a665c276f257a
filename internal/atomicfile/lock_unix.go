//go:build unix

package atomicfile

import (
	"errors"
	"os"
	"syscall"
)

// tryLock locks a file, and returns false if another writer holds the lock. A file system without locks does not stop a writer.
func tryLock(f *os.File) bool {
	return !errors.Is(syscall.Flock(int(f.Fd()), syscall.LOCK_EX|syscall.LOCK_NB), syscall.EWOULDBLOCK)
}
