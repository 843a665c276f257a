package cli

import (
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/stormwatch/stormwatch/harness/internal/judge/rank"
	"github.com/stormwatch/stormwatch/harness/record"
	"github.com/stormwatch/stormwatch/harness/soak"
)

// summaryFlags are the flags with which soak and merge judge and print a summary.
type summaryFlags struct {
	known, json string
	markdown    bool
	unjudged    percentage

	knownLines []string
}

func (sf *summaryFlags) add(f *pflag.FlagSet) {
	f.StringVar(&sf.known, "known", "", "a `file` of known failures; only new failures then cause exit status 1")
	sf.unjudged.add(f)
	f.StringVar(&sf.json, "json", "", jsonObjectUsage)
	f.BoolVar(&sf.markdown, "markdown", false, "print the summary as Markdown")
}

// readKnown reads the file of known failures, if there is one.
func (sf *summaryFlags) readKnown(cmd *cobra.Command, c Catalogue) (err error) {
	sf.knownLines, err = readKnownLines(sf.known)
	warnUnknownNames(cmd.ErrOrStderr(), sf.knownLines, c.scenarioNames())
	return err
}

// report compares a summary with the known failures, prints it, and returns the error for its runs.
func (sf *summaryFlags) report(cmd *cobra.Command, s *soak.Summary, results *jsonOutput, out io.Writer) error {
	failed := s.Failures
	if sf.known != "" {
		s.Compare(sf.knownLines)
		failed = s.NewFailures
	}
	if sf.markdown {
		s.Markdown(out)
	} else {
		s.Print(out)
		appendJobSummary(cmd, s.Markdown)
	}
	if len(failed) > 0 {
		fmt.Fprintln(cmd.ErrOrStderr(), verdictLink) // standard output ends with the verdict
	}
	errs := []error{results.writeIndented(s)}
	for _, g := range failed {
		diagnoses := []soak.Group{g} // a new failure is one problem, and the others of its group may be known
		if sf.known == "" {
			diagnoses = slices.DeleteFunc(slices.Clone(s.Diagnoses), func(d soak.Group) bool { return d.Key != g.Key })
		}
		errs = append(errs, groupFinding(g, diagnoses))
	}
	if !sf.unjudged.allows(s.Outcomes.NotJudged, s.Schedules) {
		errs = append(errs, errNotJudged)
		for _, u := range s.Unjudged {
			errs = append(errs, finding{errNotJudged, "soak: not judged", u.Cause + "\n  again: " + u.Again})
		}
	}
	if sf.known == "" && s.Outcomes.Failed > 0 {
		errs = append(errs, errFailed)
	}
	return errors.Join(errs...)
}

// groupFinding returns the finding of a group of failures.
func groupFinding(g soak.Group, diagnoses []soak.Group) finding {
	title, text := "soak: "+g.Key, g.Evidence
	if g.Cause != "" {
		text += "\n  cause: " + g.Cause
	}
	var names, descriptions []string
	for _, d := range diagnoses {
		if d.Diagnosis != "" {
			names = append(names, d.Diagnosis)
			descriptions = append(descriptions, rank.Describe(record.Verdict{Diagnosis: d.Diagnosis, Symptom: d.Symptom}).Text("  "))
		}
	}
	if len(names) > 0 {
		title, text = strings.Join(names, ", ")+" in "+title, strings.Join(descriptions, "\n")+"\n"+text
	}
	return finding{errFailed, title, text + "\n  again: " + g.Again}
}

// percentage is a percentage of a soak's runs.
type percentage float64

// add defines --unjudged.
func (p *percentage) add(f *pflag.FlagSet) {
	f.Func("unjudged",
		"the `percentage` of runs, such as 1%, that may end without a verdict before the exit status is 3 (default: none)", p.set)
}

func (p *percentage) set(text string) error {
	number, percent := strings.CutSuffix(text, "%")
	part, err := strconv.ParseFloat(number, 64)
	if err != nil || !percent || !(part >= 0 && part < 100) {
		return errors.New("want a percentage of all runs, such as 1%")
	}
	*p = percentage(part)
	return nil
}

// allows reports whether part out of all is within the share.
func (p percentage) allows(part, all int) bool { return 100*float64(part) <= float64(p)*float64(all) }
