package schedule

import (
	"io/fs"
	"testing"
	"testing/fstest"

	"github.com/stretchr/testify/require"
)

func TestCorpusRunsSubtestPerFile(t *testing.T) {
	files := fstest.MapFS{
		"b.txt":     {Data: []byte("manager naive\ncluster alpha 1\n5s Compact(alpha)\n")},
		"a.txt":     {Data: []byte("# the story\ncluster alpha 3\n5s Compact(alpha)\n")},
		"README.md": {Data: []byte("no schedule")},
		"old/c.txt": {Data: []byte("cluster alpha 5\n5s Compact(alpha)\n")},
	}
	var ran []string
	Corpus(t, files, func(t *testing.T, s Schedule) { ran = append(ran, t.Name()+": "+s.Line()) })
	require.Equal(t, []string{
		"TestCorpusRunsSubtestPerFile/a: cluster alpha 3; watch alpha/leader; 5s Compact(alpha)",
		"TestCorpusRunsSubtestPerFile/b: cluster alpha 1; watch alpha/leader; 5s Compact(alpha)",
		"TestCorpusRunsSubtestPerFile/old-c: cluster alpha 5; watch alpha/leader; 5s Compact(alpha)",
	}, ran)
}

func TestFilesFindsSchedulesAsPeopleSaveThem(t *testing.T) {
	saved := &fstest.MapFile{Data: []byte("\ufeffuntil 1s\r\n")}
	link := func(target string) *fstest.MapFile {
		return &fstest.MapFile{Mode: fs.ModeSymlink, Data: []byte(target)}
	}
	files := fstest.MapFS{
		"kept/A.TXT": saved, "kept/2027/may/last night.txt": saved, "kept/folder.txt/b.txt": saved, "kept/linked": link("../shared"),
		"kept/._A.TXT": {Data: []byte{0, 5, 22, 7}}, "kept/.#A.TXT": link("nobody.1"), "kept/.trash/c.txt": saved,
		"kept/A.TXT~": saved, "kept/a_test.go": {}, "shared/d.txt": saved, "incident": saved, "broken/e.txt": link("gone.txt"),
	}

	for root, want := range map[string][]string{
		"kept":       {"2027-may-last_night", "A", "folder.txt-b", "linked-d"},
		"kept/A.TXT": {"A"},
		"incident":   {"incident"},
		"missing":    nil,
	} {
		found, err := Files(files, root)
		require.NoError(t, err, root)
		var names []string
		for _, file := range found {
			names = append(names, file.Name)
			_, err := file.read()
			require.NoError(t, err, file.Name)
		}
		require.Equal(t, want, names, root)
	}

	for _, root := range []string{"missing.txt", "missing.schedule", "broken"} {
		_, err := Files(files, root)
		require.ErrorIs(t, err, fs.ErrNotExist, root)
	}
}

func TestFileWithoutStepsIsRefused(t *testing.T) {
	for _, content := range []string{"", "\n", "# a comment", "cluster alpha 3\nseed 17"} {
		_, err := newFile(fstest.MapFS{"a.txt": {Data: []byte(content)}}, "a.txt", "").read()
		require.ErrorContains(t, err, "no step and no until", content)
	}
}
