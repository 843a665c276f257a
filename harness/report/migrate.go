package report

import (
	"regexp"
	"slices"
	"strings"
	"unicode"

	"github.com/stormwatch/stormwatch/harness/internal/judge/rank"
	"github.com/stormwatch/stormwatch/harness/internal/model/faultkind"
	"github.com/stormwatch/stormwatch/harness/internal/model/rule"
	"github.com/stormwatch/stormwatch/harness/record"
)

// migrate fills in the fields that older releases did not write. It has to derive some of them from the text of verdicts, which no code
// outside this file may do. The phrases that it matches are those of the older releases, so do not update them to today's wording.
func (r *Run) migrate() {
	for i := range r.Verdicts {
		if v := &r.Verdicts[i]; v.Rule == "" {
			v.Rule, v.Trigger = oldRule(*v, r.Engine == rank.External)
		}
	}
	if r.Record == nil {
		return
	}
	for i := range r.Record.Faults {
		r.Record.Faults[i].migrate()
	}
	if r.Record.Periods == nil {
		r.Record.migrate()
	}
}

// oldRule derives the Rule and Trigger of a verdict from an older release, which saved only the evidence. For a failure, it uses the
// normalized text of the evidence and of the first error in their place.
func oldRule(v record.Verdict, external bool) (name, trigger string) {
	isCheck := slices.Contains(rule.CheckNames(rule.RecordCheck), v.Check)
	switch {
	case isCheck && v.Outcome == record.Failed:
		if found := oldErrorPattern.FindStringSubmatch(v.Evidence); found != nil {
			trigger = fixedWords(found[1], v.Cluster)
		}
		return fixedWords(v.Evidence, v.Cluster), trigger
	case v.Outcome != record.Passed:
		return "", ""
	case v.Check == "nothing lost" && strings.Contains(v.Evidence, "atomicity not checked"):
		return rule.NoRevision, ""
	case v.Check != "load" || !external:
		return "", ""
	case strings.HasPrefix(v.Evidence, "no member was silent or behind"):
		return rule.NoMember, ""
	case strings.HasPrefix(v.Evidence, "each member was in trouble: "):
		return rule.EachMember, ""
	case strings.HasPrefix(v.Evidence, "no member answered"):
		return rule.AllAtOnce, ""
	case strings.Contains(v.Evidence, " was silent") || strings.Contains(v.Evidence, " was behind"):
		return rule.SomeMembers, ""
	}
	return "", ""
}

// oldErrorPattern matches the line in an older release's evidence that quotes the error with which the failure began.
var oldErrorPattern = regexp.MustCompile(`\n(?:it began with the manager's|\w+ \d+'s|its) error at \S+: (.*)`)

// fixedWords normalizes the first line of a failure's text, so that the same failure gives the same words in every run. It drops the
// cluster's name, the mention that the failure lasted to the end, and all words with a digit, such as members, times and revisions.
func fixedWords(text, cluster string) string {
	text = strings.Replace(rank.Headline(text), " to the end at ", " to ", 1)
	words := strings.FieldsFunc(text, func(r rune) bool { return strings.ContainsRune(" ,:()[]", r) })
	words = slices.DeleteFunc(words, func(w string) bool { return w == cluster || strings.ContainsFunc(w, unicode.IsDigit) })
	return strings.Join(words, " ")
}

// migrate fills in the details of a fault from an older release, which wrote only its text.
func (f *Fault) migrate() {
	if f.Kind != "" {
		return
	}
	f.Kind, _, _ = strings.Cut(f.Text, "(")
	f.Word = faultkind.Of(f.Kind).Word
	for _, named := range memberPattern.FindAllStringSubmatch(f.Text, -1) {
		if named[1] == f.Cluster {
			f.On = append(f.On, named[2])
		}
	}
	if len(f.On) == 0 {
		f.On = f.Members
	}
}

// migrate fills in the stale periods of a record from an older release, which wrote only their start. Each lasts until the view was fresh
// again.
func (r *Record) migrate() {
	for _, m := range append([]Other{{1, r.Managed}}, r.Others...) {
		for _, v := range m.Violations {
			for _, s := range m.Staleness {
				for _, p := range s.Points {
					if p[0] > v.At && p[1] == 0 {
						s.To = min(s.To, p[0])
					}
				}
				if v.Check == "freshness" && v.Cluster == s.Cluster && s.From <= v.At && v.At < s.To {
					r.Periods = append(r.Periods, ViolationPeriod{Cluster: v.Cluster, Managers: []int{m.Number}, From: v.At, To: s.To})
				}
			}
		}
	}
}

// memberPattern finds the members that the text of a fault names.
var memberPattern = regexp.MustCompile(`([\w.-]+)/([\w.-]+)`)
