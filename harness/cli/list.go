package cli

import (
	"fmt"
	"io"
	"slices"
	"strings"
	"text/tabwriter"

	"github.com/spf13/cobra"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/cli/internal/gate"
	"github.com/stormwatch/stormwatch/harness/fault"
	"github.com/stormwatch/stormwatch/harness/internal/judge/diagnosis"
	"github.com/stormwatch/stormwatch/internal/batch"
)

func newList(c Catalogue) *cobra.Command {
	var managers, faults, workloads, problems bool
	var results string
	list := &cobra.Command{
		Use:   "list",
		Short: "List the scenarios, problems, faults, Go managers or workloads",
		Long: "List the scenarios, each with the incident that it reproduces, or print another list.\n\n" +
			"Marks show the scenarios that run if you name none:\n" +
			"programs\tfor --exec; some only if the program takes a lock, or its command names credentials\n" +
			"probes\tin addition, for a program with --probe and --write\n" +
			"controllers\tinstead, for --kubernetes\n\n" +
			"Another mark shows the scenarios that the name pull-request stands for.",
		Example: "  list\n  list | grep 'default for'\n  list --problems\n  list --faults",
		Args:    noArguments,
		RunE: func(cmd *cobra.Command, _ []string) (err error) {
			entries := c.listScenarios()
			switch {
			case managers:
				entries = c.listManagers()
			case faults:
				entries = listFaults()
			case workloads:
				entries = c.listWorkloads()
			case problems:
				entries = listProblems()
			}
			files := newOutputs(cmd)
			defer files.close(&err)
			to, out, err := files.openJSON(cmd, results)
			if err != nil {
				return err
			}
			// With --json -, standard output must contain only JSON.
			if results == "-" {
				out = io.Discard
			}
			w := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
			for _, e := range entries {
				fmt.Fprintln(w, e.text)
				if err := to.write(e.object); err != nil {
					return err
				}
			}
			_ = w.Flush() // Execute reports a write error
			return nil
		},
	}
	f := list.Flags()
	f.BoolVar(&managers, "managers", false, "list the Go managers, for --manager")
	f.BoolVar(&faults, "faults", false, "list the faults that a schedule can contain")
	f.BoolVar(&workloads, "workloads", false, "list the workloads that clients can run with")
	f.BoolVar(&problems, "problems", false, "list the known bugs that a run can name, for explain and --known")
	f.StringVar(&results, "json", "", jsonLinesUsage)
	list.MarkFlagsMutuallyExclusive("managers", "faults", "workloads", "problems")
	return list
}

// listEntry is one entry of a list. text is printed, and object is written to --json.
type listEntry struct {
	text   string
	object any
}

func (c Catalogue) listScenarios() (list []listEntry) {
	type scenario struct {
		Name     string `json:"name"`
		Summary  string `json:"summary"`
		Incident string `json:"incident,omitempty"`
		// DefaultFor lists the kinds of client that run this scenario by default: "programs", "probes" or "controllers".
		DefaultFor []string `json:"default_for,omitempty"`
	}
	isNameTaken := slices.Contains(c.scenarioNames(), batch.PullRequest)
	for _, s := range c.Scenarios {
		defaultFor := c.defaultFor(s)
		marks := defaultMark(s, defaultFor)
		if s.PullRequest && !isNameTaken {
			marks += "[in " + batch.PullRequest + "] "
		}
		text := s.Name + "\t" + marks + s.Summary
		if s.Incident != "" {
			text += "\n\t(" + s.Incident + ")"
		}
		list = append(list, listEntry{text, scenario{s.Name, s.Summary, s.Incident, defaultFor}})
	}
	return list
}

// defaultFor returns the kinds of client that may run a scenario by default; see [Catalogue.defaultScenarios]. It returns nil if the
// catalogue sets neither ForPrograms nor ForControllers.
func (c Catalogue) defaultFor(s harness.Scenario) (clients []string) {
	if len(c.ForPrograms)+len(c.ForControllers) == 0 {
		return nil
	}
	forPrograms := slices.Contains(c.ForPrograms, s.Name) || len(c.ForPrograms) == 0 && !s.Programs
	if forPrograms {
		clients = append(clients, "programs")
	} else if len(c.ForPrograms) > 0 && slices.Contains(c.ForProbes, s.Name) {
		clients = append(clients, "probes")
	}
	if slices.Contains(c.ForControllers, s.Name) || len(c.ForControllers) == 0 && forPrograms {
		clients = append(clients, "controllers")
	}
	return clients
}

// defaultMark returns the label that list prints before a default scenario, such as "[default for programs with a lock] ".
func defaultMark(s harness.Scenario, clients []string) string {
	if len(clients) == 0 {
		return ""
	}
	programs := "programs"
	switch {
	case s.Owners:
		programs += " with a lock"
	case slices.ContainsFunc(s.Clusters, func(c harness.Spec) bool { return c.Auth || c.TLS }):
		programs += " with credentials"
	}
	return "[default for " + strings.Replace(strings.Join(clients, ", "), "programs", programs, 1) + "] "
}

func (c Catalogue) listManagers() (list []listEntry) {
	type manager struct {
		Name      string   `json:"name"`
		Summary   string   `json:"summary"`
		Workloads []string `json:"workloads"`
		// Caught is the check that must catch the manager's known bug.
		Caught string      `json:"caught,omitempty"`
		Timing gate.Timing `json:"timing"`
	}
	for _, m := range c.Candidates {
		workloads := workloadNames(m)
		list = append(list, listEntry{
			m.Name + "\t" + strings.Join(workloads, ", ") + "\t" + m.Summary,
			manager{m.Name, m.Summary, workloads, m.Caught, describeTiming(m)},
		})
	}
	return list
}

func listFaults() (list []listEntry) {
	type description struct {
		Name  string `json:"name"`
		Usage string `json:"usage"`
		About string `json:"about"`
	}
	for _, d := range fault.All() {
		list = append(list, listEntry{d.Usage + "\n\t" + d.About, description{d.Name, d.Usage, d.About}})
	}
	return list
}

func listProblems() (list []listEntry) {
	type description struct {
		Name    string `json:"name"`
		Summary string `json:"summary"`
		Fix     string `json:"fix"`
	}
	for _, d := range diagnosis.All() {
		list = append(list, listEntry{d.Name + "\t" + d.Summary, description{d.Name, d.Summary, d.Fix}})
	}
	return list
}

func (c Catalogue) listWorkloads() (list []listEntry) {
	type workload struct {
		Name    string   `json:"name"`
		Summary string   `json:"summary"`
		Kinds   []string `json:"kinds"`
	}
	for _, w := range c.workloads() {
		kinds := mapSlice(w.Kinds, func(k harness.Kind) string { return k.Name })
		text := fmt.Sprintf("%s\t%s\t(facts: %s)", w.Name, w.Summary, strings.Join(kinds, ", "))
		list = append(list, listEntry{text, workload{w.Name, w.Summary, kinds}})
	}
	return list
}
