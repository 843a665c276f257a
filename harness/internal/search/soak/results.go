package soak

import (
	"bufio"
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"go.etcd.io/etcd/client/pkg/v3/fileutil"

	"github.com/stormwatch/stormwatch/internal/text"
)

// FileError means that one of a soak's files cannot be read or written, or is damaged. It is not a usage error.
type FileError struct {
	File string
	// Line is the number of the damaged line, starting at 1, or zero if the error is not about a line.
	Line int
	Err  error
}

func (e *FileError) Error() string {
	if e.Line > 0 {
		return fmt.Sprintf("%s: line %d: %v", e.File, e.Line, e.Err)
	}
	return fmt.Sprintf("%s: %v", e.File, e.Err)
}

func (e *FileError) Unwrap() error { return e.Err }

// resultsFile is the results file of a soak that is running. It is locked, so that no other soak writes to it.
type resultsFile struct {
	name string
	file *fileutil.LockedFile
	size int64 // where the last whole line ends
}

// prepareDir creates the directory of a new soak, and saves its parameters there. Without resume the directory must be empty. With resume
// the parameters must match the original ones, except for the length, the old build and the known failures.
func prepareDir(dir string, p Params, resume bool, outputs []string) (isNew bool, err error) {
	isNew, err = checkDir(dir, p, resume, outputs)
	if err != nil || !isNew {
		return false, err
	}
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return false, fmt.Errorf("create the results directory: %w; choose another with --out", err)
	}
	return true, savedParams{Params: p, Unfinished: true, Started: time.Now().UTC().Truncate(time.Second)}.save(dir)
}

// openResults opens and locks the results file in a soak's directory, creating the file if needed. It then saves the parameters that may
// change on resume.
func openResults(dir string, p Params) (_ *resultsFile, err error) {
	r := &resultsFile{name: filepath.Join(dir, linesFile)}
	r.file, err = fileutil.TryLockFile(r.name, os.O_RDWR|os.O_CREATE, 0o644)
	if errors.Is(err, fileutil.ErrLocked) {
		return nil, fmt.Errorf("another soak is writing to %s", dir)
	}
	if err != nil {
		return nil, &FileError{File: r.name, Err: err}
	}
	began, _ := ReadParams(dir)
	if began.For != p.For || began.Against != p.Against || began.Known != p.Known {
		if err := p.write(dir); err != nil {
			return nil, errors.Join(err, r.close())
		}
	}
	return r, nil
}

// Check returns the error that [Run] would return because of the directory or the parameters. It changes nothing.
func (c *Config) Check() error {
	_, err := checkDir(c.Dir, c.Params, c.Resume, c.Outputs)
	return err
}

// checkDir reports whether a directory is empty, or returns an error if the soak can neither start nor resume there.
func checkDir(dir string, p Params, resume bool, outputs []string) (empty bool, err error) {
	entries, err := os.ReadDir(dir)
	entries = slices.DeleteFunc(entries, func(e os.DirEntry) bool { return isOneOf(e, outputs) })

	switch {
	case errors.Is(err, os.ErrNotExist):
		return true, nil
	case err != nil:
		return false, fmt.Errorf("read the results directory: %w", err)
	case len(entries) == 0:
		return true, nil
	case !resume:
		return false, fmt.Errorf("%s is not empty: use --resume to continue the soak in it, or name another directory with --out", dir)
	}
	return false, p.checkSame(dir)
}

// isOneOf reports whether an entry of a directory is one of the files, by whichever path.
func isOneOf(entry os.DirEntry, files []string) bool {
	info, err := entry.Info()
	if err != nil {
		return false
	}

	return slices.ContainsFunc(files, func(file string) bool {
		other, err := os.Stat(file)
		return err == nil && os.SameFile(info, other)
	})
}

// checkSame returns an error unless the soak in a directory began with the same parameters.
func (p Params) checkSame(dir string) error {
	began, err := ReadParams(dir)
	if errors.Is(err, os.ErrNotExist) {
		return fmt.Errorf("%s has no %s: it is not a soak directory", dir, paramsFile)
	}
	if err != nil {
		return err
	}
	if differ := began.differences(p); len(differ) > 0 {
		return fmt.Errorf("the soak in %s was started with different parameters: %s", dir, strings.Join(differ, "; "))
	}
	if began.Build != "" && began.Build != p.Build {
		return fmt.Errorf("the soak in %s was started by another build, so its results may not hold for this code: "+
			"start a new soak with another --out, or print the old results with merge", dir)
	}
	return nil
}

// read calls each for every line, and prepares the file for appending. A soak that was killed while writing may have left an incomplete
// last line. read removes such a line, and then returns torn as true.
func (r *resultsFile) read(each func(Line) error) (torn bool, err error) {
	offset, torn, err := readLines(r.file, r.name, each)
	if err != nil {
		return false, err
	}
	r.size = offset
	if torn {
		err = r.file.Truncate(offset)
	}
	if err != nil {
		return torn, &FileError{File: r.name, Err: err}
	}
	return torn, nil
}

// append writes a line. If that fails, it removes the partial line and keeps the earlier ones.
func (r *resultsFile) append(l Line) error {
	text, err := json.Marshal(l)
	if err != nil {
		return err
	}
	// A failed write leaves the file's own offset beyond the removed part. Writing the next line there would leave a hole of zeros.
	n, err := r.file.WriteAt(append(text, '\n'), r.size)
	if err != nil {
		_ = r.file.Truncate(r.size) // if this fails too, the next resume removes the partial line
		return &FileError{File: r.name, Err: err}
	}
	r.size += int64(n)
	return nil
}

func (r *resultsFile) close() error {
	if err := r.file.Close(); err != nil {
		return &FileError{File: r.name, Err: err}
	}
	return nil
}

// readLines passes every complete line of a results file to each. offset is the offset after the last one, and torn is set if more data
// follows. A damaged line or an error from each stops it; the error names the file and line.
func readLines(from io.Reader, name string, each func(Line) error) (offset int64, torn bool, err error) {
	in := bufio.NewReaderSize(from, 1<<16)
	for number := 1; ; number++ {
		line, err := in.ReadBytes('\n')
		switch {
		case errors.Is(err, io.EOF):
			return offset, len(line) > 0, nil
		case err != nil:
			return offset, false, &FileError{File: name, Err: err}
		}
		if len(bytes.TrimSpace(line)) == 0 { // an editor may add a blank line at the end
			offset += int64(len(line))
			continue
		}
		var l Line
		if err = text.UnmarshalJSON(line, &l); err == nil && l.Version != Version {
			err = versionError(l.Version)
		}
		if err == nil {
			err = each(l)
		}
		if err != nil {
			return offset, false, &FileError{File: name, Line: number, Err: err}
		}
		offset += int64(len(line))
	}
}
