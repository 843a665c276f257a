package soak

import (
	"cmp"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"github.com/stormwatch/stormwatch/internal/atomicfile"
	"github.com/stormwatch/stormwatch/internal/redact"
)

// Params determine which runs a soak executes. They are saved in its directory.
type Params struct {
	Version int `json:"version"`
	// First and Last are the first and the last seed.
	First uint64 `json:"first_seed"`
	Last  uint64 `json:"last_seed"`
	// For limits the soak's running time, including the search for causes and excluding pauses. If it is zero, the soak runs until the last
	// seed. While there are seeds to run, the search for causes gets at most half of the time. For may change on resume.
	For    Length `json:"for,omitempty"`
	Engine string `json:"engine"`
	// Manager is the manager under test. Workload is the name of its workload; if it is empty, each schedule draws one.
	Manager  string `json:"manager"`
	Workload string `json:"workload,omitempty"`
	Shard    Shard  `json:"shard"`
	// Managers lists all managers of a soak that tests several. Each of them has a subdirectory with its own parameters and results, so
	// this list shows whether a subdirectory is missing.
	Managers []string `json:"managers,omitempty"`
	// Program is the name of the manager if that is an external program, which Manager describes by its flags. It is empty for a built-in
	// manager.
	Program string `json:"program,omitempty"`
	// Digest identifies a program that is described by a file, so that shards match even if the file has different paths. It does not
	// depend on the program's secrets.
	Digest string `json:"digest,omitempty"`
	// Build is a hash of the executable that started the soak of a Go manager, and so identifies the code that the results are about. It is
	// empty for a program, and in the files of earlier releases. The shards of a soak may have different builds.
	Build string `json:"build,omitempty"`
	// Within holds the values of --within, separated by spaces. If it is empty, the manager's own limits apply.
	Within string `json:"within,omitempty"`
	// Against is the commit or the path of the old build, and Known the path of the known failures; empty if there is none. They may change
	// on resume.
	Against string `json:"against,omitempty"`
	Known   string `json:"known,omitempty"`
}

// savedParams are the contents of the parameters' file.
type savedParams struct {
	Params
	// Unfinished is set whenever the soak starts, and cleared when it completes, so it stays set if the process is killed.
	Unfinished bool `json:"unfinished,omitempty"`
	// Runs is how many seeds had a result when the soak last started or completed. Earlier releases did not save it.
	Runs int `json:"runs,omitempty"`
	// Started is when the soak first started. Earlier releases did not save it.
	Started time.Time `json:"started,omitzero"`
}

// expectedRuns returns how many runs the results file must have, unless the soak is unfinished or the file has been cut off.
func (p savedParams) expectedRuns() int {
	if p.For == 0 {
		return p.Seeds()
	}
	return p.Runs
}

// Length is a duration that is encoded as text, such as "1h30m0s".
type Length time.Duration

// MarshalText implements [encoding.TextMarshaler].
func (l Length) MarshalText() ([]byte, error) { return []byte(time.Duration(l).String()), nil }

// UnmarshalText implements [encoding.TextUnmarshaler].
func (l *Length) UnmarshalText(text []byte) error {
	d, err := time.ParseDuration(string(text))
	*l = Length(d)
	return err
}

// Shard is a part of a soak: the seeds with seed % Of == Index. The zero value is the whole soak.
type Shard struct{ Index, Of int }

// MarshalText returns the shard as the flag --shard names it: "0/4".
func (s Shard) MarshalText() ([]byte, error) {
	return []byte(s.String()), nil
}

// UnmarshalText reads what MarshalText returns. Shards are numbered from 0.
func (s *Shard) UnmarshalText(text []byte) error {
	i, n, _ := strings.Cut(string(text), "/")
	index, err := strconv.Atoi(i)
	of, err2 := strconv.Atoi(n)
	if err != nil || err2 != nil || of < 1 || index < 0 || index >= of {
		return fmt.Errorf("shard %q: want a zero-based index and the number of shards, such as 0/4 for the first of four", text)
	}
	*s = Shard{index, of}
	return nil
}

func (s Shard) String() string { return fmt.Sprintf("%d/%d", s.Index, s.count()) }

func (s Shard) count() uint64 { return uint64(max(s.Of, 1)) }

// Whole reports whether the shard is the whole soak.
func (s Shard) Whole() bool { return s.Of <= 1 }

// Seeds is how many seeds the shard has.
func (p Params) Seeds() int {
	first := p.firstSeed()
	if first < p.First || first > p.Last {
		return 0
	}
	return int((p.Last-first)/p.Shard.count()) + 1
}

// firstSeed returns the first seed of the shard, if it has any.
func (p Params) firstSeed() uint64 {
	of := p.Shard.count()
	return p.First + (uint64(p.Shard.Index)+of-p.First%of)%of
}

// withoutShard returns the parameters that all shards of a soak share.
func (p Params) withoutShard() Params {
	p.Shard = Shard{}
	return p
}

// differences lists the differences between two soaks that affect their seeds or results.
func (p Params) differences(other Params) (list []string) {
	text := func(p Params) [][2]string {
		workload := p.Workload
		if workload == "" {
			workload = "drawn"
		}
		if p.Digest != "" {
			p.Manager = fmt.Sprintf("%s (digest %s)", p.Program, p.Digest)
		}
		return [][2]string{
			{"seeds", fmt.Sprintf("%d-%d", p.First, p.Last)},
			{"engine", p.Engine},
			{"manager", p.Manager},
			{"workload", workload},
			{"within", cmp.Or(p.Within, "not set")},
			{"shard", p.Shard.String()},
		}
	}
	a, b := text(p), text(other)
	for i := range a {
		if a[i] != b[i] {
			list = append(list, fmt.Sprintf("%s: %s there, %s here", a[i][0], a[i][1], b[i][1]))
		}
	}
	return list
}

// The files of a soak in its directory.
const (
	paramsFile = "soak.json"
	linesFile  = "runs.jsonl"
)

// Files returns the names of the files in which a soak in a directory keeps its parameters and its results.
func Files(dir string) []string {
	return []string{filepath.Join(dir, paramsFile), filepath.Join(dir, linesFile)}
}

// ReadParams reads the parameters of the soak in a directory. The error is os.ErrNotExist if there is none.
func ReadParams(dir string) (Params, error) {
	saved, err := readSaved(dir)
	return saved.Params, err
}

// ManagersIn returns the managers of the soak in a directory if that soak tests several, and otherwise nil.
func ManagersIn(dir string) []string {
	entries, _ := os.ReadDir(dir) // a directory that cannot be read has no soak
	for _, e := range entries {
		if p, _ := ReadParams(filepath.Join(dir, e.Name())); len(p.Managers) > 0 {
			return p.Managers
		}
	}
	return nil
}

func readSaved(dir string) (savedParams, error) {
	name := filepath.Join(dir, paramsFile)
	text, err := os.ReadFile(name)
	if err != nil {
		return savedParams{}, err
	}
	var p savedParams
	if err := json.Unmarshal(text, &p); err != nil {
		return savedParams{}, &FileError{File: name, Err: err}
	}
	if p.Version != Version {
		return savedParams{}, &FileError{File: name, Err: versionError(p.Version)}
	}
	p.Manager = redact.HideFlags(p.Manager) // the file may contain a password
	return p, nil
}

func versionError(version int) error {
	return fmt.Errorf("it has version %d, but this program reads %d", version, Version)
}

// write saves the parameters in a directory. It preserves Unfinished and Runs.
func (p Params) write(dir string) error {
	saved, _ := readSaved(dir) // a new soak has no file yet
	saved.Params = p
	return saved.save(dir)
}

func (p savedParams) save(dir string) error {
	text, err := json.MarshalIndent(p, "", "  ")
	if err != nil {
		return err
	}
	name := filepath.Join(dir, paramsFile)
	if err := atomicfile.WriteFile(name, append(text, '\n')); err != nil {
		return &FileError{File: name, Err: err}
	}
	return nil
}

// saveProgress records how many runs the soak in a directory has, and whether it has yet to end by itself.
func saveProgress(dir string, runs int, unfinished bool) error {
	saved, err := readSaved(dir)
	if err != nil {
		return &FileError{File: filepath.Join(dir, paramsFile), Err: err}
	}

	saved.Runs = runs
	saved.Unfinished = unfinished
	return saved.save(dir)
}
