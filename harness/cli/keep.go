package cli

import (
	"errors"
	"fmt"
	"io"
	"sync"

	"github.com/spf13/pflag"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/record"
	"github.com/stormwatch/stormwatch/harness/report"
	"github.com/stormwatch/stormwatch/harness/report/junit"
	"github.com/stormwatch/stormwatch/harness/report/page"
)

// keepFlags name the files that runs are saved to: an HTML page, JSON for a later report, and JUnit XML.
type keepFlags struct {
	page, title, runs, junit string
	// more appends to the --record file instead of replacing it.
	more bool
}

// aTitle describes the flag --title.
const aTitle = "the heading of the page (default: Stormwatch, or the name of the run if there is only one)"

func (a *keepFlags) add(f *pflag.FlagSet) {
	f.StringVar(&a.page, "report", "", "write an HTML report of the runs to this `file`; it works offline")
	f.StringVar(&a.title, "title", "", aTitle)
	f.StringVar(&a.runs, "record", "",
		"save the full record of each run to this `file`, one JSON object per line; report turns it into a page")
	f.StringVar(&a.junit, "junit", "", "write the outcomes to this `file` as JUnit XML, for CI")
}

// withRecord is how many runs a page can show in full. The keeper holds full records for the first withRecord runs, and for as many later
// ones that failed or were not judged. For the rest it holds only the outcome, a few megabytes per thousand runs.
const withRecord = 200

// keeper keeps the runs of a command. A nil keeper keeps nothing. Its methods are safe for concurrent use.
type keeper struct {
	page  io.Writer // nil: no page
	title string    // of the page; empty: the usual one
	runs  *outFile  // nil: no JSON
	junit *outFile  // nil: no JUnit XML

	mu      sync.Mutex // guards what follows
	cases   junit.Report
	count   int
	kept    []report.Run // for the page
	telling int          // how many later runs kept their full record
	failed  error        // the first error of writing runs
}

// open opens the files that the flags name. Any error is a usage error.
func (a *keepFlags) open(o *outputs) (*keeper, error) {
	if a.title != "" && a.page == "" {
		return nil, errors.New("--title needs --report, since it sets the heading of that page")
	}
	if a.page == "" && a.runs == "" && a.junit == "" {
		return nil, nil
	}
	k := &keeper{title: a.title}
	var page *outFile
	for _, one := range []struct {
		flag, name string
		file       **outFile
	}{{"--record", a.runs, &k.runs}, {"--report", a.page, &page}, {"--junit", a.junit, &k.junit}} {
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
		if a.more {
			if err := k.runs.Follow(); err != nil {
				return nil, fmt.Errorf("--record: %w", err)
			}
		}
	}
	return k, nil
}

// needsRecords reports whether any output needs the runs' records.
func (k *keeper) needsRecords() bool { return k != nil && (k.page != nil || k.runs != nil) }

// hasOutcome reports whether a run belongs in the output files: all do, unless a usage error ended them before any cluster had a leader.
// So the run of a program that never became ready does.
func hasOutcome(r *harness.Result) bool {
	return !r.Usage || r.Record != nil && len(r.Record.Leaders) > 0
}

// keep saves a run that has an outcome. schedule is the text of its schedule, empty for a scenario; inevitable may be nil. Call it before
// dropping the record.
func (k *keeper) keep(r *harness.Result, schedule string, inevitable *report.Inevitable) {
	if k == nil || !hasOutcome(r) {
		return
	}
	if !k.needsRecords() {
		outcome := *r
		outcome.Record, r = nil, &outcome
	}
	run := report.NewRun(r, schedule)
	run.Inevitable = inevitable
	k.mu.Lock()
	defer k.mu.Unlock()
	k.count++
	if k.runs != nil && k.failed == nil {
		k.failed = report.Write(k.runs, run)
	}
	if k.junit != nil {
		k.cases.Add(run)
	}
	if k.page == nil {
		return
	}
	if len(k.kept) >= withRecord {
		if told := run.Outcome == record.Failed || run.Outcome == record.NotJudged; told && k.telling < withRecord {
			k.telling++
		} else {
			run.Record = nil
		}
	}
	k.kept = append(k.kept, run)
}

// close writes the page and the JUnit XML, and adds any write errors to the command's error. If the command failed before it
// had anything to keep, nothing is written.
func (k *keeper) close(err *error) {
	if k != nil && (k.count > 0 || *err == nil) {
		*err = errors.Join(*err, k.write())
	}
}

// write writes the page and the JUnit XML. The error says what could not be written.
func (k *keeper) write() error {
	k.mu.Lock()
	defer k.mu.Unlock()
	writing := k.failed
	if k.page != nil {
		writing = errors.Join(writing, page.Write(k.page, k.kept, page.Options{Title: k.title, Most: withRecord}))
	}
	if k.junit != nil {
		writing = errors.Join(writing, k.cases.Write(k.junit))
	}
	if writing != nil {
		return unfinished{writing}
	}
	return nil
}
