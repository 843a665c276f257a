package runstate

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"

	"go.etcd.io/etcd/client/pkg/v3/fileutil"
)

// This file creates the data directories of runs, and removes those that killed processes have left behind.

// A run keeps its data in its own directory, and holds a lock on a file in it. A process that is killed leaves its directory behind, but
// the system releases the lock. The next run that makes a directory removes the unlocked ones.
//
//	stormwatch-run-000000/             the first free number; all names have the same length, and a lone run always gets this one
//	    lock                           held by the run
//	    …                              its data
//	stormwatch-dead-0123456789abcdef/  a directory that is being removed. It is renamed first: of two processes only one can rename it
//
// An unlocked directory may also be one that is still being created. So its creator takes the lock, checks that the file still exists, and
// tries another name if it does not.
const (
	runPrefix  = "stormwatch-run-"
	deadPrefix = "stormwatch-dead-"
	lockName   = "lock"
)

var (
	runName  = regexp.MustCompile(`^` + runPrefix + `\d{6}$`)
	deadName = regexp.MustCompile(`^` + deadPrefix + `[0-9a-f]{16}$`)
)

// FastDirEnv is the variable in which a process passes the result of its [FastDir] to a child that gets a TMPDIR of its own.
const FastDirEnv = "STORMWATCH_FAST_DIR"

// FastDir returns the directory for the data of runs in virtual time. That is [MemoryDir] unless the user has set TMPDIR. "" stands for
// the system's temporary directory.
func FastDir() string {
	if dir := os.Getenv(FastDirEnv); dir != "" || os.Getenv("TMPDIR") != "" {
		return dir
	}
	return MemoryDir()
}

// MemoryDir returns /dev/shm, whose files are kept in memory, or "" if that directory is not writable.
func MemoryDir() string {
	const memory = "/dev/shm"
	probe, err := os.MkdirTemp(memory, "stormwatch-probe-")
	if err != nil || os.Remove(probe) != nil {
		return ""
	}
	return memory
}

// WithResourceAdvice adds advice to the error of a run that has run out of space in its directory dir, or out of memory. It looks at the
// error's text, because etcd reports most such errors only through its log.
func WithResourceAdvice(err error, dir string) error {
	switch {
	case err == nil:
		return nil
	case strings.Contains(err.Error(), syscall.ENOSPC.Error()):
		path, _ := filepath.Abs(dir) // fails only without a working directory
		// The process of a run may itself keep its data in the directory of a run, which it may know only through a link.
		if target, err := os.Readlink(filepath.Dir(path)); err == nil {
			path = target
		}
		parent, _, _ := strings.Cut(path, string(filepath.Separator)+runPrefix)
		return fmt.Errorf("%s is too small for etcd's data, so set TMPDIR to a folder with more room: %w", parent, err)
	case strings.Contains(err.Error(), syscall.ENOMEM.Error()):
		return fmt.Errorf("etcd maps gigabytes of address space for each member, so limit memory with ulimit -d or a cgroup, "+
			"and not with ulimit -v: %w", err)
	}
	return err
}

// MakeDir creates and locks a new directory for a run in parent, or in the temporary directory if parent is empty. release removes the
// directory.
func MakeDir(parent string) (dir string, release func() error, err error) {
	where := parent
	if parent == "" {
		parent = os.TempDir()
		where = parent + " (TMPDIR)"
	}
	sweepDirs(parent)
	for i := range 1_000_000 {
		dir = filepath.Join(parent, fmt.Sprintf("%s%06d", runPrefix, i))
		var lock *fileutil.LockedFile
		if err = os.Mkdir(dir, 0o700); err == nil {
			lock, err = lockDir(dir)
		}
		switch {
		case err == nil:
			return dir, func() error { return removeDir(dir, lock) }, nil
		case !errors.Is(err, os.ErrExist):
			return "", nil, fmt.Errorf("a directory for the run's data in %s: %w", where, err)
		}
	}
	return "", nil, fmt.Errorf("a directory for the run's data in %s: all names are taken", where)
}

// lockDir locks a directory. The error is os.ErrExist if another run holds the lock, or has removed the directory as abandoned.
func lockDir(dir string) (*fileutil.LockedFile, error) {
	path := filepath.Join(dir, lockName)
	lock, err := fileutil.TryLockFile(path, os.O_RDWR|os.O_CREATE, 0o600)
	if errors.Is(err, fileutil.ErrLocked) || errors.Is(err, os.ErrNotExist) {
		return nil, os.ErrExist
	}
	if err != nil {
		return nil, err
	}
	locked, err := lock.Stat()
	if err != nil {
		return nil, errors.Join(err, lock.Close())
	}
	if there, err := os.Stat(path); err != nil || !os.SameFile(locked, there) {
		return nil, errors.Join(os.ErrExist, lock.Close())
	}
	return lock, nil
}

// removeDir removes a directory whose lock the caller holds, and releases the lock.
func removeDir(dir string, lock *fileutil.LockedFile) error {
	dead, err := renameDead(dir)
	if err == nil {
		// Another run that is probing the lock under the old name may recreate the lock file at the last moment.
		for err = removeAll(dead); errors.Is(err, syscall.ENOTEMPTY); err = removeAll(dead) {
		}
	}
	return errors.Join(err, lock.Close())
}

// renameDead renames dir to an unused name that marks it for removal. The name contains the process ID instead of a random number, because
// processes with the same seed would draw the same number.
func renameDead(dir string) (dead string, err error) {
	for i := 0; ; i++ {
		dead = filepath.Join(filepath.Dir(dir), fmt.Sprintf("%s%08x%08x", deadPrefix, os.Getpid(), i))
		if err := os.Rename(dir, dead); !errors.Is(err, fs.ErrExist) {
			return dead, err
		}
	}
}

// removeAll is os.RemoveAll that also removes the folders that a program has made read-only.
func removeAll(dir string) error {
	if err := os.RemoveAll(dir); !errors.Is(err, fs.ErrPermission) {
		return err
	}
	_ = filepath.WalkDir(dir, func(path string, e fs.DirEntry, err error) error { // WalkDir does not follow symbolic links
		if err == nil && e.IsDir() {
			_ = os.Chmod(path, 0o700) // if this fails, the RemoveAll below reports the error
		}
		return nil
	})
	return os.RemoveAll(dir)
}

// sweepDirs removes the directories that killed processes left in parent. It ignores any that it cannot remove, such as other users'
// directories.
func sweepDirs(parent string) {
	entries, _ := os.ReadDir(parent) // if parent cannot be read, making a directory in it reports that
	for _, e := range entries {
		path := filepath.Join(parent, e.Name())
		switch {
		case !e.IsDir():
		case deadName.MatchString(e.Name()):
			_ = removeAll(path)
		case runName.MatchString(e.Name()):
			if lock, err := lockDir(path); err == nil {
				_ = removeDir(path, lock)
			}
		}
	}
}
