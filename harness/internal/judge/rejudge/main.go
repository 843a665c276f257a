// Command rejudge judges saved runs again, and prints each verdict and diagnosis that differs from the original. The file judge/archive.go
// explains how to save runs.
package main

import (
	"flag"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/internal/judge"
	"github.com/stormwatch/stormwatch/harness/internal/model/rule"
	"github.com/stormwatch/stormwatch/harness/internal/model/runstate"
	"github.com/stormwatch/stormwatch/harness/record"
	"github.com/stormwatch/stormwatch/scenarios"
)

// totals accumulates the statistics over all runs: how many runs of flawed and of correct managers failed originally and now, and for how
// long views had the steady-state limit, a longer limit, or none.
type totals struct {
	runs, changed, outcomes, flawed, caught, caughtNow, falseAlarms, falseAlarmsNow int
	baseBound, longerBound, unjudged                                                time.Duration
}

func main() {
	brief := flag.Bool("brief", false, "print only the totals")
	byDelivery := flag.Bool("deliveries", false, "compare each run's freshness as judged by its views and by what etcd delivered")
	why := flag.String("why", "", "for the run in this `file`, print the fact that each rule before its diagnosis lacked")
	flag.Parse()
	if *why != "" {
		var r harness.Result
		if err := judge.ReadArchive(*why, &r); err != nil {
			fmt.Fprintln(os.Stderr, err)
			os.Exit(1)
		}
		printWhy(os.Stdout, &r)
		return
	}

	flawed := map[string]bool{}
	for _, c := range scenarios.Managers() {
		flawed[c.Name] = c.Caught != ""
	}
	var all totals
	counts := agreement{}
	for _, dir := range flag.Args() {
		files, err := recordFiles(dir)
		if err == nil && len(files) == 0 {
			err = fmt.Errorf("%s: want a folder with kept runs", dir)
		}
		for _, name := range files {
			var r harness.Result
			if err = judge.ReadArchive(name, &r); err != nil {
				break
			}
			if *byDelivery {
				counts.add(&r)
				continue
			}
			differs := all.add(&r, flawed[r.Manager])
			if len(differs) > 0 && !*brief {
				fmt.Printf("%s, %s, seed %d (%s)\n%s", r.Scenario, r.Manager, r.Seed, filepath.Base(name), strings.Join(differs, ""))
			}
		}
		if err != nil {
			fmt.Fprintln(os.Stderr, err)
			os.Exit(1)
		}
	}
	if *byDelivery {
		os.Exit(counts.print())
	}
	fmt.Printf("%d runs, %d differ, %d in their outcome\nflawed managers: %d runs, caught in %d before and in %d now\n"+
		"others: %d runs, accused in %d before and in %d now\nviews were judged by 2 s for %v, by more for %v, and not for %v\n",
		all.runs, all.changed, all.outcomes, all.flawed, all.caught, all.caughtNow,
		all.runs-all.flawed, all.falseAlarms, all.falseAlarmsNow,
		all.baseBound.Round(time.Second), all.longerBound.Round(time.Second), all.unjudged.Round(time.Second))
}

// recordFiles returns the files of the saved runs in a folder and its subfolders.
func recordFiles(dir string) (files []string, err error) {
	// The trailing separator makes WalkDir follow dir if it is a symbolic link.
	err = filepath.WalkDir(dir+string(filepath.Separator), func(path string, _ fs.DirEntry, err error) error {
		if strings.HasSuffix(path, ".gob.gz") {
			files = append(files, path)
		}
		return err
	})
	return files, err
}

// add judges a run again, and returns what differs.
func (s *totals) add(r *harness.Result, flawed bool) (differs []string) {
	for i, e := range r.Record.Requirements {
		// Older records store a wait that timed out as Failed instead of runstate.Missed.
		if e.Fresh && e.Outcome == record.Failed {
			r.Record.Requirements[i].Outcome = runstate.Missed
		}
	}

	j := judge.Record(r.Record)
	judged := j.Verdicts
	before, now := evidence(r.Verdicts, record.Failed), evidence(judged, record.Failed)
	differs = slices.Concat(missing("no more", before, now), missing("now", now, before))
	unjudged, unjudgedNow := evidence(r.Verdicts, record.NotJudged), evidence(judged, record.NotJudged)
	differs = slices.Concat(differs, missing("judged by", unjudged, unjudgedNow), missing("not judged by", unjudgedNow, unjudged))
	diagnosed, diagnosedNow := diagnoses(r.Verdicts), diagnoses(judged)
	differs = slices.Concat(differs, missing("no more", diagnosed, diagnosedNow), missing("now", diagnosedNow, diagnosed))
	if changesOutcome(r, j.Outcome) {
		s.outcomes++
		differs = append(differs, fmt.Sprintf("  the outcome is now %s, and was %s\n", j.Outcome, r.Outcome))
	}
	s.runs++
	s.changed += min(len(differs), 1)
	if flawed {
		s.flawed++
		s.caught, s.caughtNow = s.caught+min(len(before), 1), s.caughtNow+min(len(now), 1)
	} else {
		s.falseAlarms, s.falseAlarmsNow = s.falseAlarms+min(len(before), 1), s.falseAlarmsNow+min(len(now), 1)
	}
	for _, m := range append([]*record.Record{r.Record}, r.Record.Others...) {
		for _, t := range m.Tenures {
			for _, l := range m.Allowed(t) {
				switch long := l.To - l.From; {
				case l.Any:
					s.unjudged += long
				case l.Max <= 2*time.Second:
					s.baseBound += long
				default:
					s.longerBound += long
				}
			}
		}
	}
	return differs
}

// missing returns a line, prefixed with word, for each entry of verdicts that is not in others.
func missing(word string, verdicts, others map[string]string) (lines []string) {
	for _, name := range slices.Sorted(maps.Keys(verdicts)) {
		if others[name] == "" {
			lines = append(lines, fmt.Sprintf("  %s %s: %s\n", word, name, verdicts[name]))
		}
	}
	return lines
}

// changesOutcome reports whether the outcome now differs from the run's original one. A skipped run that now passes does not count if its
// record is from an older release, which did not store the reason for a skip.
func changesOutcome(r *harness.Result, now record.Outcome) bool {
	wasSkipped := r.Outcome == record.Skipped && now == record.Passed && r.Record.Scenario.IsZero()
	return now != r.Outcome && !wasSkipped
}

// evidence returns the first line of evidence of each verdict with the given outcome, keyed by the verdict's check and rule.
func evidence(verdicts []record.Verdict, outcome record.Outcome) map[string]string {
	all := map[string]string{}
	for _, v := range verdicts {
		name := strings.TrimSuffix(v.Check+", "+v.Rule, ", ")
		if slices.Contains(rule.NamedFindings, v.Finding) {
			name += ", " + v.Finding
		}
		if v.Outcome == outcome && all[name] == "" {
			all[name] = firstLine(v.Evidence)
		}
	}
	return all
}

func firstLine(text string) string {
	line, _, _ := strings.Cut(text, "\n")
	return line
}
