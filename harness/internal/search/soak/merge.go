package soak

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/stormwatch/stormwatch/internal/text"
)

// Merge summarizes the results of one soak, from its directory or from the directories of its shards. The notes describe what is missing.
// The error is a [FileError] if results cannot be read or are damaged. Merge also fails if the directories belong to different soaks, or if
// a seed has two runs that differ.
func Merge(dirs ...string) (s *Summary, notes []string, err error) {
	t := newTally()
	// present omits the shards that were stopped before their first run, so that they are reported as missing.
	var all, present []Params
	var unfinished, cutOff []string
	var speed Speed
	for _, dir := range dirs {
		saved, err := readSaved(dir)
		if errors.Is(err, os.ErrNotExist) {
			return nil, nil, fmt.Errorf("%s is not a soak directory: %w", dir, err)
		}
		if err != nil {
			return nil, nil, err
		}

		p := saved.Params
		if len(all) > 0 {
			if differ := all[0].withoutShard().differences(p.withoutShard()); len(differ) > 0 {
				return nil, nil, fmt.Errorf("%s and %s are not from the same soak: %s", dirs[0], dir, strings.Join(differ, "; "))
			}
		}
		all = append(all, p)
		before := len(t.digests)
		elapsed, torn, err := t.readDir(dir)
		if err != nil {
			return nil, nil, err
		}
		runs := len(t.seeds[dir])
		if saved.Unfinished {
			unfinished = append(unfinished, dir)
		} else if runs < saved.expectedRuns() {
			cutOff = append(cutOff, dir)
		}
		if runs > 0 || p.Seeds() == 0 || p.Shard.Whole() {
			present = append(present, p)
		}
		if torn {
			notes = append(notes,
				fmt.Sprintf("ignoring an incomplete last line in %s: the soak is still running, or was killed", dir))
		}
		if saved.Started.After(speed.started) {
			speed.started = saved.Started
		}
		speed.Elapsed = max(speed.Elapsed, elapsed)
		if elapsed > 0 {
			speed.PerSecond += float64(len(t.digests)-before) / (elapsed / 1000)
		}
	}
	s = t.summary()
	s.Manager, s.Engine = cmp.Or(all[0].Program, all[0].Manager), all[0].Engine
	s.isOfProgram = all[0].Program != ""
	s.Speed.Elapsed, s.Speed.PerSecond = speed.Elapsed, speed.PerSecond
	s.Speed.started = speed.started
	s.MissingShards = missingShards(all, present)
	s.Unfinished = unfinished
	s.CutOff = cutOff
	return s, append(notes, s.missingNotes(all[0].withoutShard())...), nil
}

// readDir adds the lines of the soak in a directory. elapsed is the soak's running time in milliseconds, and torn means that the last line
// was incomplete.
func (t *tally) readDir(dir string) (elapsed float64, torn bool, err error) {
	name := filepath.Join(dir, linesFile)
	file, err := os.Open(name)
	if errors.Is(err, os.ErrNotExist) {
		return 0, false, nil // the soak was stopped before it created its results file
	}
	if err != nil {
		return 0, false, &FileError{File: name, Err: err}
	}
	defer file.Close()
	_, torn, err = readLines(text.Reader(file), name, func(l Line) error {
		elapsed = max(elapsed, l.Elapsed)
		return t.add(dir, l)
	})
	return elapsed, torn, err
}

// missingShards returns up to 16 shards whose seeds no shard in present covers. The shards may have different denominators, such as 0/2 and
// 1/4.
func missingShards(all, present []Params) (missing []Shard) {
	const most = 16
	of := uint64(1) // the least common multiple of all shard counts
	for _, p := range all {
		for step := of; of%p.Shard.count() != 0; {
			of += step
		}
	}

	for i := uint64(0); i < of && len(missing) < most; i++ {
		covers := func(p Params) bool { return i%p.Shard.count() == uint64(p.Shard.Index) }
		if !slices.ContainsFunc(present, covers) {
			missing = append(missing, Shard{int(i), int(of)})
		}
	}
	return missing
}

// missingNotes says which shards, or else how many seeds, of a soak are not among the results.
func (s *Summary) missingNotes(whole Params) (notes []string) {
	for _, shard := range s.MissingShards {
		notes = append(notes, fmt.Sprintf("shard %s is missing", shard))
	}
	if total := whole.Seeds(); whole.For == 0 && s.Schedules < total && len(notes) == 0 {
		notes = append(notes, fmt.Sprintf("%d of %d seeds were run", s.Schedules, total))
	}
	return notes
}
