package schedule

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/stormwatch/stormwatch/harness/fault"
	"github.com/stormwatch/stormwatch/harness/internal/model/faultkind"
	"github.com/stormwatch/stormwatch/internal/text"
)

// parseStep parses the next step of s. The action may come before or after the times.
func (s *Schedule) parseStep(words []string) (step Step, err error) {
	if isNumber(words[0]) {
		words = append([]string{"at"}, words...)
	}
	step.At = defaultStart
	var action []string
	seen := keywords{}
	for len(words) > 0 {
		word := strings.ToLower(words[0])
		if word != "for" && word != "at" {
			action = append(action, words[0])
			words = words[1:]
			continue
		}
		words = words[1:]
		end := 0
		for end < len(words) && (isNumber(words[end]) || isUnit(words[end])) {
			end++
		}
		value := strings.Join(words[:end], " ")
		words = words[end:]
		if err = seen.set(word, value, "TIME, such as "+word+" 5s"); err != nil {
			return step, err
		}
		if word == "for" {
			step.For, err = parseLength(value)
		} else if step.At, err = parseInstant(value); err == nil {
			step.At, err = s.refuseRelative(value, step.At)
		}
		if err != nil {
			return step, err
		}
	}
	step.Action, err = parseAction(strings.Join(action, " "))
	switch step.Action.(type) {
	case Apply, Close:
		if step.For > 0 {
			err = fmt.Errorf("%s cannot be undone: remove \"for %s\"", step.Action, seen["for"])
		}
	}
	return step, err
}

// isNumber reports whether a word starts like a number, and so is part of a time and not an action.
func isNumber(word string) bool { return strings.Contains("0123456789.,+-", word[:1]) }

// isUnit reports whether a word is a unit of time, such as the second word of "30 s".
func isUnit(word string) bool {
	_, err := text.ParseDuration("1 " + word)
	return err == nil
}

// refuseRelative returns an error if a time was written with a plus sign, which reads as "after the previous step" although all times
// count from the start. It also returns the time that was meant, so that the advice for the next such step builds on it.
func (s *Schedule) refuseRelative(written string, d time.Duration) (time.Duration, error) {
	if !strings.HasPrefix(written, "+") {
		return d, nil
	}

	var previous time.Duration
	if len(s.Steps) > 0 {
		previous = s.Steps[len(s.Steps)-1].At
	}
	meant := previous + d
	return meant, fmt.Errorf("%q: times count from the start of the run, not from the previous step; for %s after %s, write %s",
		written, formatDuration(d), formatDuration(previous), formatDuration(meant))
}

// parseInstant parses a start time.
func parseInstant(word string) (time.Duration, error) {
	d, err := text.ParseDuration(word)
	switch {
	case strings.Contains(word, ":"):
		return 0, fmt.Errorf("%q is not a valid time: want something like 3m5s, counted from the start of the run", word)
	case err != nil || d < 0:
		return 0, fmt.Errorf("%q is not a valid time: want something like 1.5s or 1m30s", word)
	case d > maxDuration:
		return 0, fmt.Errorf("%q is too long: want %s at most", word, formatDuration(maxDuration))
	}
	return d, nil
}

// parseLength parses a duration.
func parseLength(word string) (time.Duration, error) {
	d, err := parseInstant(word)
	if err == nil && d == 0 {
		err = fmt.Errorf("%q is too short: want more than zero, or leave it out", word)
	}
	return d, err
}

// otherActions are the actions that are not faults.
var otherActions = []string{"Apply", "Close", "Rest", "Rival"}

// isTimingWord reports whether word is one that users mistakenly write to time a step, such as "after". Only "for" and "at" are valid.
func isTimingWord(word string) bool {
	return slices.Contains([]string{"after", "heal", "sleep", "then", "until", "wait"}, strings.ToLower(word))
}

// parseAction parses a fault or one of [otherActions].
func parseAction(expression string) (Action, error) {
	head, rest, opened := strings.Cut(expression, "(")
	inner, closed := strings.CutSuffix(rest, ")")
	tail := rest[strings.LastIndex(rest, ")")+1:]
	name, surplus, _ := strings.Cut(head, " ")
	isName := func(known string) bool { return strings.EqualFold(known, name) }

	other := slices.IndexFunc(otherActions, isName)
	switch {
	case isTimingWord(name), slices.ContainsFunc(strings.Fields(tail), isTimingWord):
		return nil, fmt.Errorf("%q is not a step; a fault is healed when its \"for\" ends, and each step has its own start time, "+
			"as in: 5s for 30s HangDisk(alpha/leader)", expression)
	case slices.ContainsFunc(faultkind.All, func(k faultkind.Kind) bool { return isName(k.Name) }):
		f, err := fault.Parse(expression)
		return Inject{f}, err
	case other < 0:
		return nil, faultkind.Unknown(name, otherActions...)
	}

	name = otherActions[other]
	isCall := opened && closed && surplus == ""
	clusters := strings.FieldsFunc(inner, func(r rune) bool { return r == ',' || r == ' ' })
	takesClusters := name == "Apply" || name == "Rest"
	switch {
	case takesClusters && !isCall:
		return nil, fmt.Errorf("%q: want %s(CLUSTER)", expression, name)
	case name == "Apply":
		return Apply{clusters}, nil
	case name == "Rest" && len(clusters) != 1:
		return nil, fmt.Errorf("%q: want one cluster", expression)
	case name == "Rest":
		return Rest{clusters[0]}, nil
	case !isCall || len(clusters) > 0:
		return nil, fmt.Errorf("%q: want %s()", expression, name)
	case name == "Close":
		return Close{}, nil
	}
	return Rival{}, nil
}
