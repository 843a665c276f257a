package rank

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/stormwatch/stormwatch/harness/internal/judge/diagnosis"
	"github.com/stormwatch/stormwatch/harness/internal/model/rule"
	"github.com/stormwatch/stormwatch/harness/internal/model/runstate"
	"github.com/stormwatch/stormwatch/harness/record"
	"github.com/stormwatch/stormwatch/internal/suggest"
	"github.com/stormwatch/stormwatch/internal/text"
)

// This file parses the lines of a --known file, and decides which failures they accept. All commands share this format:
//
//	stale-watch                                 a problem, everywhere
//	freshness                                   every failure of a check, unless a soak has shrunk it
//	own keys: foreign-key-gone                  a problem, in one check; without a diagnosis, it is named after its rule
//	freshness: undiagnosed                      the problems of a check that have no diagnosis
//	no crash: crash in main.load                the panics in one function
//	freshness: HangDisk on the watched leader   the failures of a check that a soak has shrunk to this cause
//	hung-leader-disk: stale-watch, honesty      problems and checks, in one scenario
//	hung-leader-disk: isolation: stale-view     a problem, in one check of one scenario
//	any-outage: stale-watch                     the same forms, in every scenario that has a lasting fault
//	idle-watch: /shutdown                       no failure, but a watch of this range that gets no update; see idle.go
//	[election] stale-watch                      any of these forms, for one candidate

// Undiagnosed stands for all failures that no diagnosis fits.
const Undiagnosed = "undiagnosed"

// AnyOutage takes the place of a scenario in a line, and stands for all scenarios with a lasting fault; see [record.Verdict.HadOutage].
const AnyOutage = "any-outage"

// These lists hold the names that may appear in a line. checks includes the requirements, some of which share their name with a scenario,
// such as "calm". recordChecks excludes them.
var (
	recordChecks = rule.CheckNames(rule.RecordCheck)
	checks       = rule.CheckNames(rule.RecordCheck, rule.Requirement)
	rules        = ruleNames()
	problems     = slices.Concat(diagnosis.Names(), rules, []string{Undiagnosed})
	allNames     = slices.Concat(checks, problems)
)

// ruleNames returns the names that failures without a diagnosis have, which are derived from their rules. It omits the few rules that have
// the same name as a diagnosis.
func ruleNames() (all []string) {
	for r := range rule.Failures {
		if name := rule.Name(r); !slices.Contains(diagnosis.Names(), name) {
			all = append(all, name)
		}
	}
	slices.Sort(all)
	return all
}

// KnownEntry is one item of a --known file. Name is a problem, a check, or the cause of a shrunk failure. Scope is the scenario or check
// before the first colon, or empty. Check is set only in the three-part form "scenario: check: problem".
type KnownEntry struct {
	Scope, Check, Name string
	// Candidate is the only candidate that the entry applies to, or empty for all. [KnownList.For] selects the entries of a candidate.
	Candidate string `json:",omitempty"`
}

// CandidatePrefix returns the text with which a line names its candidate, such as "[election] ". It returns "" for an empty name. The
// brackets tell a candidate from a scenario or a schedule file, which may have the same name.
func CandidatePrefix(name string) string {
	if name == "" {
		return ""
	}
	return "[" + name + "] "
}

// candidateLine matches a line that begins with a candidate, whose name may itself contain brackets, as in [cache[v2]].
var candidateLine = regexp.MustCompile(`^\[ *([^] ](?:\[[^]]*\]|[^]])*?) *\]:? *(.*)$`)

// String returns the entry as a line.
func (e KnownEntry) String() string {
	text := e.Name
	for _, scope := range []string{e.Check, e.Scope} {
		if scope != "" {
			text = scope + ": " + text
		}
	}
	return CandidatePrefix(e.Candidate) + text
}

// ParseKnown returns the entries of lines without comments, in order and each once. It does not validate them: see [KnownEntry.Validate].
func ParseKnown(lines []string) (entries KnownList) {
	seen := map[KnownEntry]bool{}
	for _, line := range lines {
		candidate := ""
		if match := candidateLine.FindStringSubmatch(line); match != nil {
			candidate = match[1]
			line = match[2]
		}
		for _, e := range parseLine(line) {
			e.Candidate = candidate
			if !seen[e] {
				seen[e], entries = true, append(entries, e)
			}
		}
	}
	return entries
}

func parseLine(line string) (entries []KnownEntry) {
	scope, rest, scoped := strings.Cut(line, ":")
	scope, rest = strings.TrimSpace(scope), strings.TrimSpace(rest)
	if !scoped || scope == "" {
		scope, rest = "", line
	}
	if scope == idleWatch { // the name of a range may contain commas and colons
		return []KnownEntry{{Scope: scope, Name: rest}}
	}
	lastCheck := "" // a check applies to all problems after it, up to the next check
	for name := range strings.SplitSeq(rest, ",") {
		// Drop a suffix that was copied from the table of "stormwatch run", as in "freshness by 10.8s".
		name, _, _ = strings.Cut(strings.TrimSpace(name), " by ")
		e := KnownEntry{Scope: scope, Name: name}
		checkName, problem, found := strings.Cut(name, ":")
		if found && scope != "" && resemblesName(checkName) {
			e.Check = checkName
			e.Name = strings.TrimSpace(problem)
			lastCheck = checkName
		} else if e.IsProblem() {
			e.Check = lastCheck
		}
		entries = append(entries, e)
	}
	if !slices.ContainsFunc(entries, func(e KnownEntry) bool { return resemblesName(e.Name) }) {
		return []KnownEntry{{Scope: scope, Name: rest}}
	}
	return entries
}

// resemblesName reports whether s is meant as a problem or a check, even if it is misspelt. Causes are free text, but none is a single word
// in lower case.
func resemblesName(s string) bool {
	lower := strings.ToLower(s)
	return s == lower && !strings.Contains(s, " ") ||
		slices.ContainsFunc(allNames, func(name string) bool { return len(s) <= len(name)+1 && text.EditDistance(lower, name) <= 1 })
}

// IsCause reports whether the entry has the form "check: cause", where the cause is free text, such as the fault to which a soak has shrunk
// a failure.
func (e KnownEntry) IsCause() bool { return slices.Contains(checks, e.Scope) && !resemblesName(e.Name) }

// isOfCheck reports whether the entry's scope is a check, as opposed to a scenario. That is ambiguous if a requirement and a scenario have
// the same name. Followed by a diagnosis, such a name means the scenario. Followed by a rule, it means the requirement, except for "calm",
// whose failures have no rule.
func (e KnownEntry) isOfCheck() bool {
	if e.Check != "" { // the scope is a scenario
		return false
	}

	isRule := slices.Contains(rules, e.Name) && e.Scope != runstate.Calm.String()
	isOfRequirement := slices.Contains(checks, e.Scope) && (isRule || e.Name == Undiagnosed)
	return slices.Contains(recordChecks, e.Scope) || e.IsCause() || isOfRequirement
}

// IsOfScenario reports whether the entry applies only to a scenario or a schedule, and so never to a soak.
func (e KnownEntry) IsOfScenario() bool {
	return e.Scope != "" && !e.isOfCheck() && slices.Contains(allNames, e.Name)
}

// IsProblem reports whether the entry names one problem. A check or a cause may stand for several.
func (e KnownEntry) IsProblem() bool { return slices.Contains(problems, e.Name) }

// Validate returns an error if the entry has a name that does not exist. scenarios are the valid scenarios; nil allows any, since a
// schedule is named after its file.
func (e KnownEntry) Validate(scenarios []string) error {
	isName := slices.Contains(allNames, e.Name)
	switch {
	case e.IsIdleWatch() && (e.Name == "" || strings.Contains(e.Name, " ")):
		return fmt.Errorf("%.100q: want one range as a run prints it, such as %s: /shutdown", e, idleWatch)
	case e.IsIdleWatch():
		return nil
	case e.Check != "" && !slices.Contains(checks, e.Check):
		return fmt.Errorf("%.100s: %w", e.Scope, suggest.Unknown("check", e.Check, checks))
	case e.Check != "" && slices.Contains(recordChecks, e.Scope) && !slices.Contains(scenarios, e.Scope):
		return fmt.Errorf("%s and %s share a line: want a line for each check", e.Scope, e.Check)
	case e.Check != "" && !e.IsProblem():
		return fmt.Errorf("%.100s: %w", e.Scope, suggest.Unknown("problem", e.Name, problems))
	case e.Scope == "" && !isName:
		return fmt.Errorf("%.100q names no failure; want a problem or a check; %s", e.Name, suggest.Offer(e.Name, allNames))
	case e.Scope == "" || e.IsCause():
		return nil
	case e.isOfCheck() && !e.IsProblem():
		return fmt.Errorf("%s: %w", e.Scope, suggest.Unknown("problem", e.Name, problems))
	case e.isOfCheck():
		return nil
	case slices.Contains(problems, e.Scope) && !isName:
		return fmt.Errorf("%.100q: want only the problem's name, %s; a comment starts with #", e, e.Scope)
	case slices.Contains(scenarios, e.Scope) || e.Scope == AnyOutage || scenarios == nil && resemblesName(e.Name):
		if !isName {
			return fmt.Errorf("%.100s: %w", e.Scope, suggest.Unknown("problem or check", e.Name, allNames))
		}
		return nil
	case !resemblesName(e.Name):
		return suggest.Unknown("check", e.Scope, checks)
	}
	return suggest.Unknown("scenario", e.Scope, slices.Concat(scenarios, recordChecks))
}

// Failure is a failed verdict.
type Failure struct {
	record.Verdict
	// Scenario is the run's name in the table of results. It is empty in a soak.
	Scenario string
	// Cause is the kind of cause; empty unless a soak has shrunk the failure.
	Cause string
}

// Accepts reports whether the entry makes a failure known. It ignores the entry's candidate; see [KnownList.For].
func (e KnownEntry) Accepts(f Failure) bool {
	problem := e.namesProblem(f.Verdict)
	isInScope := e.Scope == f.Scenario || e.Scope == AnyOutage && f.HadOutage && f.Scenario != ""
	switch {
	case e.IsIdleWatch():
		return false
	case e.Check != "":
		return problem && isInScope && e.Check == f.Check
	case e.Scope == "":
		return problem || e.Name == f.Check && f.Cause == ""
	case isInScope:
		return problem || e.Name == f.Check
	}
	return e.Scope == f.Check && (f.Cause != "" && e.Name == f.Cause || problem && e.isOfCheck())
}

// namesProblem reports whether e.Name is a name of the problem that v reports. If v has a diagnosis, the name of its rule does not match.
func (e KnownEntry) namesProblem(v record.Verdict) bool {
	switch {
	case e.Name == "":
		return false
	case v.Diagnosis != "":
		return e.Name == v.Diagnosis || e.Name == v.Finding && !slices.Contains(rules, e.Name)
	// The plain name matches a crash or a busy loop in any function.
	case runstate.IsCrash(v) && e.Name == rule.Name(v.Rule):
		return true
	}
	return slices.Contains([]string{Undiagnosed, Name(v), v.Finding}, e.Name)
}

// NarrowestEntry returns the entry that accepts v's problem in any scenario, and as few other failures as possible.
func NarrowestEntry(v record.Verdict) KnownEntry {
	if v.Diagnosis == "" {
		return KnownEntry{Scope: v.Check, Name: cmp.Or(Name(v), Undiagnosed)}
	}
	return KnownEntry{Name: v.Diagnosis}
}
