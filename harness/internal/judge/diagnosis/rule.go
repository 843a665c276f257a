package diagnosis

import (
	"fmt"
	"reflect"
	"runtime"
	"slices"
	"strings"
)

// A fact is a predicate on a failure, evaluated from the record. Name its function as a statement, such as lostItsLease, because the name
// is printed when a rule does not match.
type fact func(*failure) bool

// A Rule defines when a failure gets a diagnosis, and which sentence describes the symptom:
//
//	broke(rule.OwnKeyLate).when(lostItsLease).unless(askedForLease).say(describeLostLease)
//
// The parts are evaluated from left to right, and all are optional.
type Rule struct {
	broken         []string
	subjects       func(*failure) []*failure
	facts, excuses []fact
	sentence       func(*failure) string
	trigger        string
}

// rules are the alternatives of one diagnosis. The first that fits wins.
type rules []Rule

// broke begins a rule that matches only verdicts whose Rule field is one of the given names.
func broke(broken ...string) Rule { return Rule{broken: broken} }

// when begins a rule for failures of any check.
func when(facts ...fact) Rule { return Rule{facts: facts} }

// among tries the rest of the rule on several clients in turn, and not only on the one that has failed.
func (r Rule) among(subjects func(*failure) []*failure) Rule {
	r.subjects = subjects
	return r
}

// when adds facts that must all hold.
func (r Rule) when(facts ...fact) Rule {
	r.facts = slices.Concat(r.facts, facts)
	return r
}

// unless adds facts of which none may hold. Most such facts indicate that the manager may already contain the fix.
func (r Rule) unless(excuses ...fact) Rule {
	r.excuses = slices.Concat(r.excuses, excuses)
	return r
}

// say sets the function that describes the symptom. The default is the start of the check's evidence. If the function returns "", the rule
// does not match. The functions named find... use that: they search the record for the connection, watch or key that shows the bug, and
// return "" if there is none.
func (r Rule) say(sentence func(*failure) string) Rule {
	r.sentence = sentence
	return r
}

// withTrigger sets the trigger of the verdicts that the rule fits.
func (r Rule) withTrigger(trigger string) Rule {
	r.trigger = trigger
	return r
}

// try returns the rule's sentence if the rule matches f. Otherwise lacking names the first condition that was not met.
func (r Rule) try(f *failure) (sentence, lacking string) {
	if len(r.broken) > 0 && !f.hasRule(r.broken...) {
		return "", fmt.Sprintf("a failure by %q", r.broken)
	}
	if r.subjects == nil {
		return r.tryFacts(f)
	}

	lacking = nameOf(r.subjects)
	for _, subject := range r.subjects(f) {
		if sentence, lacking = r.tryFacts(subject); sentence != "" {
			break
		}
	}
	return sentence, lacking
}

func (r Rule) tryFacts(f *failure) (sentence, lacking string) {
	for _, holds := range r.facts {
		if !holds(f) {
			return "", nameOf(holds)
		}
	}
	for _, holds := range r.excuses {
		if holds(f) {
			return "", "not " + nameOf(holds)
		}
	}

	if r.sentence == nil {
		return f.headline(), ""
	}
	if sentence = r.sentence(f); sentence == "" {
		return "", nameOf(r.sentence)
	}
	return sentence, ""
}

// try returns the sentence and the trigger of the first rule that matches f. lacking names the unmet condition of each rule that was tried
// before.
func (all rules) try(f *failure) (sentence, trigger string, lacking []string) {
	for _, r := range all {
		sentence, lack := r.try(f)
		if sentence != "" {
			return sentence, r.trigger, lacking
		}
		lacking = append(lacking, lack)
	}
	return "", "", lacking
}

// nameOf returns the name of a function without its package.
func nameOf(function any) string {
	name := runtime.FuncForPC(reflect.ValueOf(function).Pointer()).Name()
	return name[strings.LastIndex(name, ".")+1:]
}
