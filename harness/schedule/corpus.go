package schedule

import (
	"io/fs"
	"strings"
	"testing"
)

// Corpus runs a subtest for each .txt file in a folder of schedules that once failed. Subtests are named after the files, without the
// extension, and run in name order. A file that cannot be parsed fails its subtest; a folder with no such files fails t.
//
//	//go:embed corpus/*.txt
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
	names, err := fs.Glob(files, "*.txt") // Glob returns the names sorted
	switch {
	case err != nil:
		t.Fatalf("read the corpus: %v", err)
	case len(names) == 0:
		t.Fatal("the corpus has no file whose name ends in .txt")
	}
	for _, name := range names {
		t.Run(strings.TrimSuffix(name, ".txt"), func(t *testing.T) {
			t.Helper()
			text, err := fs.ReadFile(files, name)
			if err != nil {
				t.Fatalf("read the corpus: %v", err)
			}
			s, err := Parse(string(text))
			if err != nil {
				t.Fatalf("%s: %v", name, err)
			}
			run(t, s)
		})
	}
}
