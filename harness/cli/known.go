package cli

import (
	"fmt"
	"slices"
	"strings"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/internal/diagnosis"
	"github.com/stormwatch/stormwatch/harness/internal/rule"
	requirement "github.com/stormwatch/stormwatch/harness/internal/run"
	"github.com/stormwatch/stormwatch/harness/names"
	"github.com/stormwatch/stormwatch/harness/oracle"
	"github.com/stormwatch/stormwatch/harness/record"
	"github.com/stormwatch/stormwatch/harness/soak"
	"github.com/stormwatch/stormwatch/internal/text"
)

// knownHelp describes the --known file for commands that judge runs.
const knownHelp = "A --known file has one line per scenario or schedule with known failures, named as in the table, such as\n" +
	"\"hung-leader-disk: stale-watch, honesty\": problems or checks. A problem alone is known everywhere. Comments start with #.\n"

// readKnownLines reads the file of known failures; no name means that there is none.
func readKnownLines(name string) ([]string, error) {
	if name == "" {
		return nil, nil
	}
	saved, err := text.ReadFile(name)
	if err != nil {
		return nil, fmt.Errorf("--known: %w", err)
	}
	return soak.ReadKnown(strings.NewReader(saved))
}

// knownFailures maps a run's name in the table to the problems and checks that are known to fail. Those under "" are known in every run.
type knownFailures map[string][]string

// readKnownFailures reads a file of known failures. scenarios lists the valid names; nil allows any, since a schedule is named after its
// file.
func readKnownFailures(name string, scenarios []string) (knownFailures, error) {
	lines, err := readKnownLines(name)
	if err != nil {
		return nil, err
	}
	const wanted = "want a scenario and its failing checks, such as hung-leader-disk: freshness"
	judges := mapSlice(oracle.All(), oracle.Oracle.Name)
	oracles := slices.Concat(judges, requirement.Requirements[:], diagnosis.Names())
	known := knownFailures{}
	for _, line := range lines {
		scenario, failed, ok := strings.Cut(line, ":")
		scenario = strings.TrimSpace(scenario)
		switch {
		case slices.Contains(diagnosis.Names(), line):
			scenario, failed = "", line
		case ok && slices.Contains(judges, scenario):
			return nil, fmt.Errorf("--known: %q is a line for merge --known; %s", line, wanted)
		case !ok || scenario == "":
			return nil, fmt.Errorf("--known: %q names no failure; %s, or a problem alone; %s", line, wanted,
				names.Offer(line, diagnosis.Names()))
		case scenarios != nil && !slices.Contains(scenarios, scenario):
			return nil, fmt.Errorf("--known: %w", names.Unknown("scenario", scenario, scenarios))
		}
		for one := range strings.SplitSeq(failed, ",") {
			one, _, _ = strings.Cut(strings.TrimSpace(one), " by ") // as the table has it
			if !slices.Contains(oracles, one) {
				return nil, fmt.Errorf("--known: %s: %w", scenario, names.Unknown("problem or check", one, oracles))
			}
			known[scenario] = append(known[scenario], one)
		}
	}
	return known, nil
}

// has reports whether a run failed with only known failures.
func (f knownFailures) has(r *harness.Result) bool {
	return r.Outcome == record.Failed && !slices.ContainsFunc(r.Failed(), func(v record.Verdict) bool { return !f.lists(r.Scenario, v) })
}

// lists reports whether a failure in a scenario is known.
func (f knownFailures) lists(scenario string, v record.Verdict) bool {
	names := []string{v.Oracle, v.Finding, v.Diagnosis}
	if v.Rule == rule.Duplicate || v.Rule == rule.DeletedInUse { // released lists have them under this name
		names = append(names, oracle.Freshness{}.Name())
	}
	return slices.ContainsFunc(slices.Concat(f[scenario], f[""]), func(name string) bool { return slices.Contains(names, name) })
}
