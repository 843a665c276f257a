package cli

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/spf13/pflag"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/cli/internal/terminal"
	"github.com/stormwatch/stormwatch/harness/internal/report/junit"
	"github.com/stormwatch/stormwatch/harness/internal/report/lanes"
	"github.com/stormwatch/stormwatch/harness/record"
	"github.com/stormwatch/stormwatch/harness/report"
	"github.com/stormwatch/stormwatch/harness/report/page"
	"github.com/stormwatch/stormwatch/internal/batch"
)

// saveFlags name the files that runs are saved to: an HTML page, JSON for a later report, and JUnit XML.
type saveFlags struct {
	page, title, runs, junit string
	// appendRuns appends to the --record file instead of replacing it.
	appendRuns bool
	// baseline describes the older build that --against names, or is empty without that flag.
	baseline string
	// faults names the faults of a run in the HTML report. It is nil except in a soak.
	faults func(report.Run) string
}

// titleUsage describes the flag --title.
const titleUsage = "the `heading` of the report (default: Stormwatch, or the name of its only run)"

func (s *saveFlags) add(f *pflag.FlagSet) {
	f.StringVar(&s.title, "title", "", titleUsage)
	f.StringVar(&s.runs, "record", "", "save the full record of each run to this `file`; the report command reads it")
	s.addReports(f)
}

// addReports defines the flags for the outputs that need no records.
func (s *saveFlags) addReports(f *pflag.FlagSet) {
	f.StringVar(&s.page, "report", "", "write an HTML report to this `file`")
	f.StringVar(&s.junit, "junit", "", "write the outcomes to this `file` as JUnit XML, for CI")
}

// saver saves the runs of a command. A nil saver saves nothing. Its methods are safe for concurrent use.
type saver struct {
	page     io.Writer               // the HTML report, or nil
	title    string                  // the report's heading; empty for the default
	runs     *outFile                // the --record file, or nil
	junit    *outFile                // the --junit file, or nil
	baseline string                  // a description of the baseline; empty without --against
	faults   func(report.Run) string // see saveFlags
	stdout   *terminal.StickyWriter  // the command's standard output, or nil
	started  time.Time               // when the command started

	mu       sync.Mutex // guards the fields below
	cases    junit.Report
	summary  string // the HTML report's summary line; empty for the default
	count    int
	shrunk   int // how many of count are shrunk copies, and so no runs
	pageRuns page.Collector
	writeErr error // the first error from writing the --record file
}

// open opens the files that the flags name. Any error is a usage error.
func (s *saveFlags) open(o *outputs) (*saver, error) {
	if s.title != "" && s.page == "" {
		return nil, errors.New("--title needs --report, since it sets the heading of that page")
	}
	if s.page == "" && s.runs == "" && s.junit == "" {
		return nil, nil
	}
	k := &saver{title: s.title, baseline: s.baseline, faults: s.faults, stdout: o.stdout, started: time.Now().UTC().Truncate(time.Second)}
	var page *outFile
	for _, one := range []struct {
		flag, name string
		file       **outFile
	}{{"--record", s.runs, &k.runs}, {"--report", s.page, &page}, {"--junit", s.junit, &k.junit}} {
		switch one.name {
		case "":
			continue
		case "-":
			return nil, fmt.Errorf("%s -: want a file name, since the table goes to standard output", one.flag)
		}
		f, err := o.open(one.flag, one.name)
		if err != nil {
			return nil, err
		}
		*one.file = f
	}
	if page != nil {
		k.page = page
	}
	if k.runs != nil {
		k.runs.Lines = true
		if s.appendRuns {
			if err := k.runs.SetAppend(); err != nil {
				return nil, fmt.Errorf("--record: %w", err)
			}
		}
	}
	return k, nil
}

// needsRecords reports whether any output needs the runs' records.
func (s *saver) needsRecords() bool { return s != nil && (s.page != nil || s.runs != nil) }

// hasOutcome reports whether a run belongs in the output files. Every run does, unless a usage error ended it before any cluster had
// elected a leader. For example, the run of a program that never became ready is included, because its clusters had started.
func hasOutcome(r *harness.Result) bool {
	return !r.Usage || r.Record != nil && len(r.Record.Leaders) > 0
}

// save adds a run to the output files, unless hasOutcome rejects it. schedule is the text of the run's schedule, or empty for a scenario.
// inevitable may be nil. The caller must not clear r.Record before this call.
func (s *saver) save(r *harness.Result, schedule string, inevitable *report.Inevitable) {
	if s == nil || !hasOutcome(r) {
		return
	}
	if !s.needsRecords() {
		outcome := *r
		outcome.Record = nil
		outcome.Trials = nil
		r = &outcome
	}
	run := report.NewRun(r, schedule)
	run.Inevitable = inevitable
	run.Started = s.started
	s.add(run)
}

// add adds a run to the output files.
func (s *saver) add(run report.Run) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.count++
	if run.Inevitable != nil {
		s.shrunk++
	} else if s.junit != nil {
		s.cases.Add(run)
	}
	if s.runs != nil && s.writeErr == nil {
		s.writeErr = report.Write(s.runs, run)
	}
	if s.page != nil {
		s.pageRuns.Add(run)
	}
}

// reportAllSkipped adds a test case with an error to the JUnit XML if all of the results were skipped.
func (s *saver) reportAllSkipped(results []*harness.Result) {
	err := batch.AllSkipped(results)
	if s == nil || err == nil {
		return
	}

	s.mu.Lock()
	defer s.mu.Unlock()
	last := results[len(results)-1]
	untested := report.Run{Manager: last.Manager, Engine: last.Engine, Outcome: record.NotJudged, Cause: err.Error()}
	s.cases.AddAs("the runs tested the client", untested)
}

// replace overrides the contents of the HTML report and the JUnit XML. pageRuns receives the runs saved so far, and returns those that the
// report will show.
func (s *saver) replace(summary string, cases junit.Report, pageRuns func(saved []report.Run) []report.Run) {
	if s == nil {
		return
	}

	s.mu.Lock()
	defer s.mu.Unlock()
	s.count = cases.Tests
	s.cases = cases
	s.summary = summary
	if s.page != nil {
		s.pageRuns.Runs = pageRuns(s.pageRuns.Runs)
	}
}

// close writes the page and the JUnit XML, and adds any write errors to the command's error. If the command failed before it
// had anything to keep, nothing is written.
func (s *saver) close(err *error) {
	if s != nil && (s.count > 0 || *err == nil) {
		*err = errors.Join(*err, s.write(err))
	}
}

// write writes the page and the JUnit XML. The error says what could not be written. outcome points to the error of the command that
// made the runs. It is nil for recorded runs, whose page then has no verdict, because a record does not have the exit status.
func (s *saver) write(outcome *error) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	title := s.title
	if s.baseline != "" {
		if len(s.pageRuns.Runs) == 1 {
			title = cmp.Or(title, lanes.Title(s.pageRuns.Runs[0]))
		}
		title = cmp.Or(title, "Stormwatch") + ", against " + s.baseline
		s.cases.Note = "Compared against " + s.baseline
	}

	err := s.writeErr
	if s.junit != nil {
		err = errors.Join(err, s.cases.Write(s.junit))
	}
	// The page comes last, because the other outputs can change the exit status that it reports.
	if s.page != nil {
		o := page.Options{Title: title, Summary: s.summary, Faults: s.faults}
		if outcome != nil {
			o.Verdict, o.Passed = s.verdict(*outcome, err)
		}
		err = errors.Join(err, page.Write(s.page, s.pageRuns.Runs, o))
	}
	if err != nil {
		return incompleteError{err}
	}
	return nil
}

// verdict returns the first line of the HTML report. It follows from the same errors as the exit status, so the two agree.
func (s *saver) verdict(err, writeErr error) (line string, passed bool) {
	if s.stdout != nil {
		writeErr = errors.Join(writeErr, s.stdout.Err())
	}
	if writeErr != nil {
		err = errors.Join(err, incompleteError{writeErr})
	}
	if err == nil {
		why := "no run failed"
		if slices.ContainsFunc(s.pageRuns.Runs, func(r report.Run) bool { return r.Outcome == record.Failed }) {
			why = "no failure is new or unexpected"
		}
		return "Passed (exit status 0): " + why + ".", true
	}

	code := exitCode(err)
	why := strings.TrimSpace(err.Error())
	causes := slices.DeleteFunc(findings(err), func(f finding) bool { return exitCode(f) != code })
	if len(causes) > 0 {
		why = causes[0].title
		if namesProblem := code == exitFailed && strings.Contains(why, ": "); !namesProblem {
			why += ": " + strings.TrimSpace(causes[0].text)
		}
	}
	why, _, _ = strings.Cut(why, "\n")
	why, _, _ = strings.Cut(why, ". ")
	why = strings.TrimSuffix(cmp.Or(why, "see the runs below"), ".")
	if len(causes) > 1 {
		why += fmt.Sprintf(" (and %d more)", len(causes)-1)
	}
	word := map[int]string{exitFailed: "FAILED", exitUsage: "Could not run", exitNotJudged: "Undecided"}[code]
	return fmt.Sprintf("%s (exit status %d): %s.", word, code, why), false
}
