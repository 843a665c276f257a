package schedule

import (
	"cmp"
	"errors"
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"unicode"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/internal/etcd/cluster"
	"github.com/stormwatch/stormwatch/harness/internal/model/faultkind"
	"github.com/stormwatch/stormwatch/internal/text"
)

// Parse reads a schedule. Each line, or each part of a line between semicolons, is one of these:
//
//	# a comment; the comments before the first step describe the schedule
//	cluster NAME MEMBERS [tls] [auth]
//	watch MEMBER
//	[INSTANT] [for TIME] ACTION
//	ACTION [for TIME] [at INSTANT]
//	until TIME
//	within [FAULT=]DURATION …
//	trial startup|running
//	manager NAME
//	workload NAME
//	seed NUMBER
//	fails CHECK
//
// The last seven may appear once each. The last four describe the run that the schedule was saved from; see [Run]. A comment may also end
// a line. Keywords, actions, roles and options may be in any letter case, and a time may be written as "30 s" or "2 minutes". Leading
// "> ", code fences and color codes are ignored, so the text can be pasted from anywhere. The values of within are written exactly as those
// of the flag --within.
//
// tls makes a cluster serve clients over TLS, and auth enables authentication; see [harness.Spec]. An action is a fault, Apply(CLUSTER, …),
// Rest(CLUSTER), Rival() or Close().
//
// A step starts at 5 s by default. The default clusters are alpha and beta, with three members each and whatever TLS or authentication the
// faults need. Without a watch line, the manager is attached to the member that the first fault names, or else to the leader of the first
// cluster.
//
// A fault without "for" lasts until the end. If the text has no until line, Parse sets [Schedule.Until] so that such a fault stays active
// for 90 s after the last step. It does not do that for a trial, or if a fails line shows that the schedule was saved from a run.
//
// The error lists each invalid line and what was expected.
func Parse(input string) (Schedule, error) {
	s, err := parse(input)
	if err != nil {
		return s, withoutRepeatedAdvice(err)
	}
	return s, nil
}

// advicePattern matches the part of an error that says what would be right.
var advicePattern = regexp.MustCompile(`(: want |; ).*`)

// withoutRepeatedAdvice returns an error that has all lines of err, but each piece of advice only on the first line that gives it.
func withoutRepeatedAdvice(err error) error {
	given := map[string]bool{}
	return errors.New(advicePattern.ReplaceAllStringFunc(err.Error(), func(advice string) string {
		if given[advice] {
			return ""
		}
		given[advice] = true
		return advice
	}))
}

func parse(input string) (Schedule, error) {
	var s Schedule
	var errs []error
	seen := keywords{}
	if strings.HasPrefix(input, "{") {
		return s, errors.New(`this is JSON, such as the record of a run, not a schedule: want lines such as "5s ` +
			`for 30s HangDisk(alpha/leader)"`)
	}
	for i, line := range strings.Split(text.WithoutEscapes(text.Decode([]byte(input))), "\n") {
		line = strings.TrimLeftFunc(line, func(r rune) bool { return r == '>' || unicode.IsSpace(r) })
		if strings.HasPrefix(line, "```") {
			continue
		}
		if comment, ok := strings.CutPrefix(line, "#"); ok && len(s.Steps) == 0 {
			s.About = append(s.About, strings.TrimSpace(comment))
		}
		for part := range strings.SplitSeq(text.Uncomment(line), ";") {
			words := strings.Fields(part)
			if len(words) == 0 {
				continue
			}
			err := fmt.Errorf("%d characters is too long for a step: want something like 5s for 30s HangDisk(alpha/leader)", len(part))
			if len(part) <= maxPartBytes {
				err = s.parseLine(words, seen)
			}
			if err != nil {
				errs = append(errs, fmt.Errorf("line %d: %w", i+1, withInvisible(err, words)))
			}
			if err := s.checkSize(); err != nil {
				return Schedule{}, errors.Join(append(errs, err)...)
			}
			if len(errs) == maxErrors {
				return Schedule{}, errors.Join(append(errs, errors.New("too many errors; the rest was not read"))...)
			}
		}
	}
	if err := errors.Join(errs...); err != nil {
		return Schedule{}, err
	}
	s.sort()
	s.setDefaults()
	// A failure that an earlier release saved may name members that never exist. It must still open, so skip the check of members.
	if s.Run.Fails != "" {
		return s, s.checkSteps()
	}
	return s, s.Check()
}

// withInvisible adds a hint to a line's error if the line contains an invisible character. The parser does not remove such characters,
// because an etcd key may contain one.
func withInvisible(err error, words []string) error {
	if what := text.Invisible(strings.Join(words, " ")); what != "" {
		return fmt.Errorf("it has %s: %w", what, err)
	}
	return err
}

// keywords maps the keywords that may appear only once to their values.
type keywords map[string]string

// set records a keyword. It returns an error if the value is missing or the keyword is repeated.
func (k keywords) set(word, value, want string) error {
	first, twice := k[word]
	switch {
	case value == "":
		return fmt.Errorf("want: %s %s", word, want)
	case twice:
		return fmt.Errorf("%s is given twice: %s and %s", word, first, value)
	}
	k[word] = value
	return nil
}

// parseLine parses one line. seen holds the keywords of earlier lines.
func (s *Schedule) parseLine(words []string, seen keywords) (err error) {
	keyword := strings.ToLower(words[0])
	value := strings.Join(words[1:], " ")
	set := func(want string) error { return seen.set(keyword, value, want) }
	switch keyword {
	case "cluster":
		spec, err := parseSpec(words)
		s.Clusters = append(s.Clusters, spec)
		return err
	case "watch":
		if len(words) != 2 {
			return errors.New("want: watch MEMBER, such as watch alpha/leader")
		}
		m, err := cluster.ParseRef(words[1])
		if err != nil {
			return err
		}
		s.Watch = append(s.Watch, m)
		return nil
	case "until":
		if err = set("TIME, such as until 1m"); err == nil {
			s.Until, err = parseLength(value)
		}
		if err == nil {
			s.Until, err = s.refuseRelative(value, s.Until)
		}
	case "within":
		err = set("LIMIT, such as within 30s")
		for _, limit := range words[1:] {
			err = cmp.Or(err, (*faultkind.Limits)(&s.Within).Set(limit))
		}
	case "trial":
		s.Trial, err = strings.ToLower(value), set(atStartup+", or trial "+whileRunning)
	case "manager":
		s.Run.Manager, err = value, set("NAME, such as manager reference")
	case "workload":
		s.Run.Workload, err = value, set("NAME, such as workload services")
	case "fails":
		s.Run.Fails, err = value, set("CHECK, such as fails freshness")
		s.Generated = true
	case "generated":
		s.Generated = true
		if value != "" {
			return errors.New("want: generated, without a value")
		}
	case "seed":
		if err = set("NUMBER, such as seed 17"); err != nil {
			return err
		}
		if s.Run.Seed, err = strconv.ParseUint(value, 10, 64); err != nil {
			return fmt.Errorf("seed %q: want 0 or a positive integer", value)
		}
		s.Run.ZeroSeed = s.Run.Seed == 0
	default:
		var step Step
		step, err = s.parseStep(words)
		s.Steps = append(s.Steps, step)
	}
	return err
}

// parseSpec parses a line that describes a cluster.
func parseSpec(words []string) (harness.Spec, error) {
	if len(words) < 3 {
		return harness.Spec{}, errors.New("want: cluster NAME MEMBERS [tls] [auth]")
	}
	members, err := strconv.Atoi(words[2])
	if err != nil {
		return harness.Spec{}, fmt.Errorf("cluster %s has %q members: want a number", words[1], words[2])
	}
	spec := harness.Spec{Name: words[1], Members: members}
	for _, word := range words[3:] {
		switch strings.ToLower(word) {
		case "tls":
			spec.TLS = true
		case "auth":
			spec.Auth = true
		default:
			return spec, fmt.Errorf("cluster %s has the unknown option %q: want tls, auth, both or neither", spec.Name, word)
		}
	}
	return spec, spec.Check()
}
