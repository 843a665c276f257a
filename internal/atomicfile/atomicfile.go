// Package atomicfile writes files so that readers always see a complete file: either the old one or its replacement. Writes go to a
// temporary file, which [File.Close] renames over the original. Begin reading at [Open].
package atomicfile

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"
)

// File is an output file. Its old content stays until Close, and also afterwards if nothing was written or a write failed. Devices and
// pipes get each write at once.
type File struct {
	// Lines means that each write is useful by itself, such as a line of results. The first write replaces the file immediately, and later
	// ones are appended.
	Lines bool

	name, path   string // path is name with its symbolic links resolved
	file         *os.File
	stat         fs.FileInfo
	created      bool     // Open created the file, and it is still empty
	direct       bool     // writes go straight to file, not to temp
	appendOffset int64    // the offset at which to append
	temp         *os.File // gets the writes until it takes the place of file; nil before the first
	writeErr     error    // the first write error; no writes follow it
}

// Open opens a file for writing, creating it if necessary.
func Open(name string) (*File, error) {
	_, statErr := os.Stat(name)
	f := &File{name: name, created: errors.Is(statErr, fs.ErrNotExist)}
	var err error
	// A terminal or a pipe may be open for writing only.
	if f.file, err = os.OpenFile(name, os.O_RDWR|os.O_CREATE, 0o666); errors.Is(err, fs.ErrPermission) && !f.created {
		f.file, err = os.OpenFile(name, os.O_WRONLY, 0)
	}
	switch {
	case err != nil && f.created:
		return nil, fmt.Errorf("%w: name a file in an existing, writable folder", err)
	case err != nil:
		return nil, err
	}
	if f.stat, err = f.file.Stat(); err != nil {
		return nil, errors.Join(err, f.file.Close())
	}
	f.path, err = filepath.EvalSymlinks(name)
	f.direct = err != nil || !f.stat.Mode().IsRegular()
	for _, std := range []*os.File{os.Stdout, os.Stderr} {
		// The name leads to this process's own output, as /dev/stdout does. Share the descriptor, so that other output is not overwritten.
		if other, err := std.Stat(); err == nil && os.SameFile(f.stat, other) {
			_ = f.file.Close() // nothing was written to the file
			f.file, f.direct = std, true
		}
	}
	return f, nil
}

// WriteFile writes a whole file.
func WriteFile(name string, text []byte) error {
	f, err := Open(name)
	if err != nil {
		return err
	}
	_, err = f.Write(text)
	return errors.Join(err, f.Close())
}

// Name returns the name that the file was opened with.
func (f *File) Name() string { return f.name }

// Stat describes the file as it was when it was opened.
func (f *File) Stat() fs.FileInfo { return f.stat }

// Same reports whether other is this file. Devices and pipes never match, since several writers may share them.
func (f *File) Same(other fs.FileInfo) bool {
	return f.stat.Mode().IsRegular() && os.SameFile(f.stat, other)
}

// Lock locks the file until it is closed. It returns an error if another process has locked the file or has just replaced it, since one of
// the two would lose what it writes. Devices and pipes are not locked.
func (f *File) Lock() error {
	if f.path == "" || !f.stat.Mode().IsRegular() || f.file == os.Stdout || f.file == os.Stderr {
		return nil
	}
	isLocked := tryLock(f.file)
	locked, _ := f.file.Stat()
	current, _ := os.Stat(f.path)
	if !isLocked || !os.SameFile(locked, current) {
		f.created = false // the file belongs to the other writer
		return fmt.Errorf("another command is writing to %s: give each command a file of its own", f.name)
	}
	return nil
}

// SetAppend makes writes append after the file's last complete line. Any text after that line is discarded, since it is the partial line of
// a program that was killed.
func (f *File) SetAppend() (err error) {
	if !f.direct {
		f.appendOffset, err = lastLineEnd(f.file)
	}
	return err
}

func (f *File) Write(b []byte) (n int, err error) {
	if f.writeErr == nil && !f.direct && f.temp == nil {
		f.writeErr = f.begin()
	}
	if to := f.temp; f.writeErr == nil {
		if f.direct {
			to, f.created = f.file, false
		}
		n, f.writeErr = to.Write(b)
	}
	if f.writeErr == nil && f.Lines && !f.direct {
		f.writeErr = f.replace()
	}
	return n, f.withName(f.writeErr)
}

// withName makes an error name the file, rather than the temporary file.
func (f *File) withName(err error) error {
	if pathErr, ok := errors.AsType[*fs.PathError](err); ok {
		pathErr.Path = f.name
	}
	return err
}

// begin prepares the first write.
func (f *File) begin() (err error) {
	if f.appendOffset > 0 {
		f.direct = true
		_, err = f.file.Seek(f.appendOffset, io.SeekStart)
		return errors.Join(err, f.file.Truncate(f.appendOffset))
	}
	const pattern = ".stormwatch-*"
	f.temp, err = os.CreateTemp(filepath.Dir(f.path), pattern)
	// The file's folder is not writable, so use the system's temporary folder.
	if errors.Is(err, fs.ErrPermission) || errors.Is(err, syscall.EROFS) {
		f.temp, err = os.CreateTemp("", pattern)
	}
	if err == nil {
		_ = f.temp.Chmod(f.stat.Mode().Perm()) // some file systems have no modes
	}
	return err
}

// replace moves the temporary file into place. Later writes are appended there.
func (f *File) replace() error {
	written := f.temp.Name()
	defer os.Remove(written)
	// Some file systems report a full disk only when the file is closed.
	if err := f.temp.Close(); err != nil {
		return err
	}
	f.direct, f.created, f.temp = true, false, nil
	if os.Rename(written, f.path) == nil {
		_ = f.file.Close() // nothing was written to the old file
		var err error
		f.file, err = os.OpenFile(f.path, os.O_WRONLY|os.O_APPEND, 0)
		if err == nil && f.Lines {
			err = f.Lock()
		}
		return err
	}
	// The rename failed, because the folder is not writable or the file is a mount point. Copy the content instead.
	text, err := os.ReadFile(written)
	if err == nil {
		err = f.file.Truncate(0)
	}
	if err == nil {
		_, err = f.file.Write(text)
	}
	return err
}

// Close finishes the file. It does not repeat an error that Write has returned.
func (f *File) Close() (err error) {
	if f.temp != nil && f.writeErr == nil {
		err = f.withName(f.replace())
	}
	if f.temp != nil {
		_ = f.temp.Close()
		_ = os.Remove(f.temp.Name())
	}
	if f.file != os.Stdout && f.file != os.Stderr {
		err = errors.Join(err, f.file.Close())
	}
	if f.created {
		err = errors.Join(err, os.Remove(f.path))
	}
	return err
}

// lastLineEnd returns where the last whole line of a file ends.
func lastLineEnd(f *os.File) (int64, error) {
	end, err := f.Seek(0, io.SeekEnd)
	if err != nil {
		return 0, err
	}
	part := make([]byte, 1<<16)
	for end > 0 {
		from := max(0, end-int64(len(part)))
		if _, err := f.ReadAt(part[:end-from], from); err != nil {
			return 0, err
		}
		if i := bytes.LastIndexByte(part[:end-from], '\n'); i >= 0 {
			return from + int64(i) + 1, nil
		}
		end = from
	}
	return 0, nil
}
