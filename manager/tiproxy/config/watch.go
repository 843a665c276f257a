package config

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/fsnotify/fsnotify"

	"github.com/stormwatch/stormwatch/manager"
)

// Watcher reads a configuration file whenever it changes. A zero field means its default.
type Watcher struct {
	// File is the path of the file. Its directory must exist; the file itself may come later.
	File string
	// Settle is how long the file must stay unchanged before it is read, so that a file that is written in several steps is not read too
	// early. Default 100 ms.
	Settle time.Duration
	// Recheck is how often the file is read without a notification, for files behind symbolic links into other
	// directories and for file systems without notifications. An empty file is a valid configuration, but `render > file` also leaves one
	// for a moment, so it replaces an earlier configuration only if it is still empty after Recheck. Default 10 s.
	Recheck time.Duration
	// Report, if not nil, is called by Run once for each invalid version of the file, with an [*Error] or several joined.
	Report func(error)
}

// Run sends the file's targets to updates, now and whenever its content changes, until ctx ends. It then returns the context's error. It
// closes updates when it returns. If the content is invalid or there is no file, Run calls Report and sends nothing. It blocks on updates
// until the targets are received; if the file changes meanwhile, it sends the latest content next. It fails if the directory cannot be
// watched.
//
// It watches the directory, not the file: editors replace files by renaming, and Kubernetes replaces the symbolic
// link ..data that a mounted file leads through.
func (w Watcher) Run(ctx context.Context, updates chan<- []manager.Target) error {
	defer close(updates)
	if w.Settle == 0 {
		w.Settle = 100 * time.Millisecond
	}
	if w.Recheck == 0 {
		w.Recheck = 10 * time.Second
	}
	notifier, err := fsnotify.NewWatcher()
	if err != nil {
		return fmt.Errorf("watch %s: %w", w.File, err)
	}
	defer func() { _ = notifier.Close() }()
	if err := notifier.Add(filepath.Dir(w.File)); err != nil {
		return fmt.Errorf("watch %s: %w", w.File, err)
	}
	r := &reader{Watcher: w}
	recheck := time.NewTicker(w.Recheck)
	defer recheck.Stop()
	for {
		if targets, fresh := r.read(); fresh {
			select {
			case updates <- targets:
			case <-ctx.Done():
				return ctx.Err()
			}
		}
		due := recheck.C
		if !r.emptyUntil.IsZero() {
			due = time.After(time.Until(r.emptyUntil))
		}
		if err := w.await(ctx, notifier, due); err != nil {
			return err
		}
	}
}

// await blocks until there is a reason to read the file and the file has not changed for Settle.
func (w Watcher) await(ctx context.Context, notifier *fsnotify.Watcher, recheck <-chan time.Time) error {
	settled := time.NewTimer(w.Settle)
	settled.Stop()
	defer settled.Stop()
	changing := false
	for {
		select {
		case event := <-notifier.Events:
			if w.concerns(event.Name) {
				changing = true
				settled.Reset(w.Settle)
			}
		case err := <-notifier.Errors:
			if !errors.Is(err, fsnotify.ErrEventOverflow) {
				return fmt.Errorf("watch %s: %w", w.File, err)
			}
			// Events were lost, and one of them may have been about the file.
			settled.Reset(w.Settle)
		case <-settled.C:
			return nil
		case <-recheck:
			if !changing {
				return nil
			}
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// concerns reports whether an event's file name is about the configuration file. Other files in the directory, such as a log,
// may change often.
func (w Watcher) concerns(name string) bool {
	base := filepath.Base(name)
	return base == filepath.Base(w.File) || base == "..data"
}

// reader reads the file and remembers its last content.
type reader struct {
	Watcher
	// data is the last content, known is true once data is set, and failure is the last read error reported.
	data    []byte
	known   bool
	failure string
	// emptyUntil is the time until which a newly emptied file must stay empty before it is accepted. It is zero if the file was not just
	// emptied.
	emptyUntil time.Time
}

// read reads the file. It returns its targets if the content is new and valid.
func (r *reader) read() (targets []manager.Target, fresh bool) {
	data, err := os.ReadFile(r.File)
	if err != nil {
		r.emptyUntil = time.Time{}
		// Report each read error only once, since a missing file fails in the same way at each recheck.
		if r.failure != err.Error() {
			r.failure = err.Error()
			r.report(&Error{File: r.File, Reason: "it cannot be read: " + err.Error(), Err: err})
		}
		return nil, false
	}
	r.failure = ""

	if r.emptied(data) {
		if r.emptyUntil.IsZero() {
			r.emptyUntil = time.Now().Add(r.Recheck)
		}
		if time.Now().Before(r.emptyUntil) {
			return nil, false
		}
	}
	r.emptyUntil = time.Time{}

	if r.known && bytes.Equal(data, r.data) {
		return nil, false
	}
	r.data, r.known = data, true
	targets, err = Parse(r.File, data)
	if err != nil {
		r.report(err)
		return nil, false
	}
	return targets, true
}

// emptied reports whether data is blank, while the last content was not.
func (r *reader) emptied(data []byte) bool { return blank(data) && !blank(r.data) }

// blank reports whether a file has only white space and a byte order mark, in UTF-8 or UTF-16.
func blank(data []byte) bool {
	for _, mark := range []string{"\xef\xbb\xbf", "\xff\xfe", "\xfe\xff"} {
		data = bytes.TrimPrefix(data, []byte(mark))
	}
	return len(bytes.Trim(data, " \t\r\n\x00")) == 0
}

func (r *reader) report(err error) {
	if r.Report != nil {
		r.Report(err)
	}
}
