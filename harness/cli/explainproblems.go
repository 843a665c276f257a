package cli

import (
	"fmt"
	"io"
	"slices"

	"github.com/spf13/cobra"

	"github.com/stormwatch/stormwatch/harness/internal/diagnosis"
	"github.com/stormwatch/stormwatch/harness/names"
)

// split divides explain's arguments into problems and the names of scenarios. A user's scenario may have the name of a problem: then both
// are explained, or only the scenario if the output is a file.
func (ef *explainFlags) split(c Catalogue, args []string) (problems []diagnosis.Diagnosis, scenarios []string, err error) {
	toFile := ef.json != "" || ef.dir != ""
	for i, name := range args {
		d, isProblem := diagnosis.Find(name)
		if name == haproxyTopic {
			d, isProblem = diagnosis.Diagnosis{Name: name}, true
		}
		isScenario := slices.Contains(c.scenarioNames(), name)
		switch {
		case !isProblem && !isScenario:
			valid := slices.Concat(c.scenarioNames(), diagnosis.Names(), []string{haproxyTopic})
			return nil, nil, names.Unknown("problem or scenario", name, valid)
		case !isScenario && toFile:
			return nil, nil, fmt.Errorf("--json and --dir apply only to scenarios, and %s is a problem: explain it without them", name)
		case isProblem && !toFile && !slices.Contains(args[:i], name):
			problems = append(problems, d)
		}
		if isScenario {
			scenarios = append(scenarios, name)
		}
	}
	if len(problems) > 0 && len(scenarios) == 0 && len(ef.managers) > 0 {
		return nil, nil, fmt.Errorf("--managers applies only to scenarios, and %s is a problem: explain it without the flag", args[0])
	}
	return problems, scenarios, nil
}

// explainProblems prints the cause and the fix of each problem.
func explainProblems(out io.Writer, problems []diagnosis.Diagnosis) {
	for _, d := range problems {
		if d.Name == haproxyTopic {
			explainHAProxy(out)
			continue
		}
		fmt.Fprintf(out, "# %s\n\n%s\n\n", d, d.Explanation())
	}
}

func problemCompletions() []cobra.Completion {
	all := mapSlice(diagnosis.All(), func(d diagnosis.Diagnosis) cobra.Completion { return cobra.CompletionWithDesc(d.Name, d.Summary) })
	return append(all, cobra.CompletionWithDesc(haproxyTopic, "leave a bad member without changing the program"))
}
