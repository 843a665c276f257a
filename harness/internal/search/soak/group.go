package soak

import (
	"cmp"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/stormwatch/stormwatch/harness/internal/judge/rank"
	"github.com/stormwatch/stormwatch/harness/record"
	"github.com/stormwatch/stormwatch/internal/shell"
)

// This file groups failures for the JSON summary. All other outputs list the problems of [Summary.Results] instead.

// noCause is the Kind of failures whose cause was not found.
const noCause = "no cause found"

// failureCase is one failure of one run.
type failureCase struct {
	seed uint64
	*caseDetails
}

// caseDetails describes a failure. Several runs may share them; see [tally.addFailure].
type caseDetails struct {
	group   Group // the group that the failure would have on its own
	failure Failure
	known   bool
	dir     string // the directory of its soak
	// endedShrinking means that the soak shrank no further failure of the problem, because this one got a short schedule.
	endedShrinking bool
}

// firstCase rebuilds a group's first failure from the group's fields.
func (g Group) firstCase() failureCase {
	f := Failure{Check: g.Check, Evidence: g.Evidence, Diagnosis: g.Diagnosis, Symptom: g.Symptom, Rule: g.Rule, Baseline: g.Baseline}
	return failureCase{g.Seed, &caseDetails{group: g, failure: f}}
}

func (c failureCase) isShrunk() bool { return c.group.Key != c.group.Check }

// cases returns all failures, by seed.
func (t *tally) cases() (all []failureCase) {
	details := map[*failure][]*caseDetails{}
	for _, seed := range slices.Sorted(maps.Keys(t.failures)) {
		f := t.failures[seed]
		if details[f] == nil {
			for _, v := range f.failed {
				e, _ := v.explanation(f.explained)
				details[f] = append(details[f], &caseDetails{
					group: f.group(seed, v), failure: v, known: v.isExcused(), dir: f.dir, endedShrinking: e.endedShrinking(),
				})
			}
		}
		for _, d := range details[f] {
			all = append(all, failureCase{seed, d})
		}
	}
	return all
}

// group returns a new group, with a count of zero, that describes the failure v of this run.
func (f failure) group(seed uint64, v Failure) Group {
	g := Group{
		Key: v.Check, Check: v.Check, Seed: seed, Evidence: v.Evidence, Diagnosis: v.Diagnosis, Symptom: v.Symptom, Again: f.again,
		Rule: v.Rule, Baseline: v.Baseline, File: v.File, againFromFile: f.command(v.File),
	}
	e, found := v.explanation(f.explained)
	if !found {
		return g
	}
	g.Kind, g.Cause, g.File = e.Kind, e.Text, e.File
	if e.Problem != "" {
		g.Kind, g.Cause = noCause, "none was found: "+firstLine(e.Problem)
	}
	g.Key += ": " + g.Kind
	g.againFromFile = f.command(e.File)
	return g
}

// scheduleArgument matches the start of a run's command, up to and including the quoted schedule.
var scheduleArgument = regexp.MustCompile(`^(.*? (?:try|replay) )'(?:'\\''|''|'"\$\(printf '\\\d+'\)"'|[^'])*'`)

// command returns the run's command with a saved file in place of its schedule, or "" if there is no such file. The path is not saved
// with the run, because the directory may have moved since, as when it was downloaded from CI.
func (f failure) command(file string) string {
	if file == "" {
		return ""
	}
	path := filepath.Join(f.dir, file)
	if info, err := os.Stat(path); err != nil || info.IsDir() {
		return ""
	}
	return withSchedule(f.again, path)
}

// withSchedule returns a run's command with another argument in place of its schedule, or "" if the command has no schedule.
func withSchedule(command, argument string) string {
	match := scheduleArgument.FindStringSubmatch(command)
	if match == nil {
		return ""
	}
	return match[1] + shell.Quote(argument) + strings.TrimPrefix(command, match[0])
}

// groups returns the failure groups, largest first. Failures that were not shrunk form one group per check. If another failure of that
// check was shrunk, they are instead only counted as Unexplained.
func groups(cases []failureCase) ([]Group, []Unexplained) {
	all := groupBy(cases, func(g Group) string { return g.Key })
	grouped, unexplained := []Group{}, []Unexplained{}
	for _, g := range all {
		if g.Key == g.Check && slices.ContainsFunc(all, func(other Group) bool { return other.Check == g.Check && other.Key != g.Key }) {
			unexplained = append(unexplained, Unexplained{g.Check, g.Count})
		} else {
			grouped = append(grouped, g)
		}
	}
	slices.SortFunc(unexplained, func(a, b Unexplained) int { return cmp.Compare(a.Check, b.Check) })
	return grouped, unexplained
}

// diagnoses returns a group for each key and diagnosis, largest first.
func diagnoses(cases []failureCase) []Group {
	return slices.DeleteFunc(groupBy(cases, keyAndProblem), func(g Group) bool { return g.Diagnosis == "" })
}

func keyAndProblem(g Group) string { return g.Key + "\n" + g.line() }

// line returns the narrowest line for a known-failures file that accepts the group's first failure.
func (g Group) line() string {
	return rank.NarrowestEntry(record.Verdict{Check: g.Check, Diagnosis: g.Diagnosis, Rule: g.Rule}).String()
}

// groupBy returns a group for each value of key, largest first. A run counts once in a group.
func groupBy(cases []failureCase, key func(Group) string) []Group {
	list := []Group{}
	index, lastSeed := map[string]int{}, map[string]uint64{}
	for _, c := range cases {
		k := key(c.group)
		_, begun := index[k]
		if !begun {
			index[k], list = len(list), append(list, c.group)
			list[index[k]].Count = 0
		}
		if !begun || lastSeed[k] != c.seed {
			list[index[k]].Count++
		}
		lastSeed[k] = c.seed
	}
	slices.SortFunc(list, func(a, b Group) int {
		return cmp.Or(b.Count-a.Count, cmp.Compare(a.Key, b.Key), cmp.Compare(a.Diagnosis, b.Diagnosis))
	})
	return list
}
