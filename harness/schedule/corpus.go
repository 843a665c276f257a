package schedule

import (
	"errors"
	"io/fs"
	"path"
	"strings"
	"testing"
)

// Corpus runs a subtest for each .txt file in a folder of schedules that once failed, and in its subfolders. It ignores files and folders
// whose names begin with a dot. Subtests are named after the files, so 2027/outage.txt runs as 2027-outage, and they run in name order. A
// file that is empty or cannot be parsed fails its subtest; a folder with no such files fails t.
//
//	//go:embed corpus
//	var corpus embed.FS
//
//	//go:embed known-failures.txt
//	var known string
//
//	func TestCorpusSchedulesPass(t *testing.T) {
//		files, _ := fs.Sub(corpus, "corpus")
//		schedule.Corpus(t, files, func(t *testing.T, s schedule.Schedule) {
//			options := harness.Options{Seed: s.Run.Seed, Workload: s.Run.Workload, Known: known}
//			harness.Run(t, virtual.New(t, s.Run.Seed), s.Scenario("corpus"), mine(), options)
//		})
//	}
func Corpus(t *testing.T, files fs.FS, run func(t *testing.T, s Schedule)) {
	t.Helper()
	saved, err := Files(files, ".")
	switch {
	case err != nil:
		t.Fatalf("read the corpus: %v", err)
	case len(saved) == 0:
		t.Fatal("the corpus has no file whose name ends in .txt")
	}
	for _, file := range saved {
		file.Test(t, run)
	}
}

// File is a file with a schedule.
type File struct {
	// Name is the name of the file's subtest.
	Name string

	files fs.FS
	path  string
}

// Files returns the schedules that [Corpus] would run for the folder root, which may be missing unless its name has an extension.
// If root is a file, Files returns that
// file, whatever its name.
func Files(files fs.FS, root string) ([]File, error) {
	info, err := fs.Stat(files, root)
	switch {
	case errors.Is(err, fs.ErrNotExist) && path.Ext(root) == "":
		return nil, nil
	case err != nil:
		return nil, err
	case info.IsDir():
		return filesBelow(files, root, "")
	}
	return []File{newFile(files, root, "")}, nil
}

// filesBelow returns the schedules in a folder and its subfolders, and begins their names with prefix. Unlike fs.WalkDir, it follows
// symbolic links.
func filesBelow(files fs.FS, dir, prefix string) (all []File, _ error) {
	entries, err := fs.ReadDir(files, dir)
	if err != nil {
		return nil, err
	}
	for _, entry := range entries {
		name := path.Join(dir, entry.Name())
		info, err := fs.Stat(files, name)
		switch {
		case strings.HasPrefix(entry.Name(), "."): // such as the ._a.txt of macOS, or an editor's lock
		case err != nil:
			return nil, err
		case info.IsDir():
			below, err := filesBelow(files, name, prefix+entry.Name()+"-")
			if err != nil {
				return nil, err
			}
			all = append(all, below...)
		case hasScheduleExtension(name):
			all = append(all, newFile(files, name, prefix))
		}
	}
	return all, nil
}

func hasScheduleExtension(name string) bool { return strings.EqualFold(path.Ext(name), ".txt") }

func newFile(files fs.FS, name, prefix string) File {
	subtest := prefix + strings.TrimSuffix(path.Base(name), path.Ext(name))
	return File{Name: strings.ReplaceAll(subtest, " ", "_"), files: files, path: name} // t.Run replaces spaces too
}

// Test calls run with the file's schedule, in a subtest of t. The subtest fails if the file has no valid schedule.
func (f File) Test(t *testing.T, run func(t *testing.T, s Schedule)) {
	t.Helper()
	t.Run(f.Name, func(t *testing.T) {
		t.Helper()
		s, err := f.read()
		if err != nil {
			t.Fatalf("%s: %v", f.path, err)
		}
		run(t, s)
	})
}

func (f File) read() (Schedule, error) {
	content, err := fs.ReadFile(f.files, f.path)
	if err != nil {
		return Schedule{}, err
	}
	s, err := Parse(string(content))
	if err != nil {
		return s, err
	}
	return s, s.CheckNotEmpty()
}

// CheckNotEmpty returns an error if a run of the schedule would test nothing.
func (s Schedule) CheckNotEmpty() error {
	if len(s.Steps) > 0 || s.Until > 0 {
		return nil
	}
	return errors.New("the schedule has no step and no until: nothing would happen, so nothing would be judged; " +
		"want a step such as HangDisk(alpha/leader) for 30s")
}
