package schedule

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/fault"
	"github.com/stormwatch/stormwatch/harness/names"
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
//	trial startup|running
//	manager NAME
//	workload NAME
//	seed NUMBER
//	fails ORACLE
//
// The last six may appear once each; the last four describe the run that the schedule was saved from (see [Run]). A comment may also end a
// line. The text may be copied from anywhere: leading "> ", code fences and colour codes are ignored. tls makes a cluster serve
// clients over TLS, and auth enables authentication (see [harness.Spec]). An action is a fault, Apply(CLUSTER, …), Rest(CLUSTER), Rival()
// or Close(). A step starts at 5 s by default. The default clusters are alpha and beta, with three members each and whatever TLS or
// authentication the faults need. Without a watch line, the manager is attached to the member that the first fault names, or else to the
// leader of the first cluster. The error lists each invalid line and what was expected.
func Parse(input string) (Schedule, error) {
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
		for _, part := range strings.Split(text.Uncomment(line), ";") {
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
	return s, s.Check()
}

// withInvisible adds to the error of a line that one of its words has an invisible character. They are not dropped: a key may have one.
func withInvisible(err error, words []string) error {
	if what := text.Invisible(strings.Join(words, " ")); what != "" {
		return fmt.Errorf("it has %s: %w", what, err)
	}
	return err
}

// defaultStart is the default start of a step. By then the manager has attached itself to its members.
const defaultStart = 5 * time.Second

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
	value := strings.Join(words[1:], " ")
	set := func(want string) error { return seen.set(words[0], value, want) }
	switch words[0] {
	case "cluster":
		spec, err := parseSpec(words)
		s.Clusters = append(s.Clusters, spec)
		return err
	case "watch":
		if len(words) != 2 {
			return errors.New("want: watch MEMBER, such as watch alpha/leader")
		}
		m, err := harness.ParseRef(words[1])
		if err != nil {
			return err
		}
		s.Watch = append(s.Watch, m)
		return nil
	case "until":
		if err = set("TIME, such as until 1m"); err == nil {
			s.Until, err = parseLength(value)
		}
	case "trial":
		s.Trial, err = value, set(atStartup+", or trial "+whileRunning)
	case "manager":
		s.Run.Manager, err = value, set("NAME, such as manager reference")
	case "workload":
		s.Run.Workload, err = value, set("NAME, such as workload services")
	case "fails":
		s.Run.Fails, err = value, set("ORACLE, such as fails freshness")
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
		step, err = parseStep(words)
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
		switch word {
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

// parseStep parses a step, with the action last or first.
func parseStep(words []string) (step Step, err error) {
	if isNumber(words[0]) {
		words = append([]string{"at"}, words...)
	}
	step.At = defaultStart
	var action []string
	seen := keywords{}
	for len(words) > 0 {
		word := words[0]
		words = words[1:]
		if word != "for" && word != "at" {
			action = append(action, word)
			continue
		}
		end := 0
		for end < len(words) && isNumber(words[end]) {
			end++
		}
		value := strings.Join(words[:end], " ")
		words = words[end:]
		if err = seen.set(word, value, "TIME, such as "+word+" 5s"); err != nil {
			return step, err
		}
		if word == "for" {
			step.For, err = parseLength(value)
		} else {
			step.At, err = parseInstant(value)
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

// isNumber reports whether a word starts like a time. No action does.
func isNumber(word string) bool { return strings.Contains("0123456789.,+-", word[:1]) }

// parseInstant parses a start time.
func parseInstant(text string) (time.Duration, error) {
	d, err := time.ParseDuration(text)
	switch {
	case strings.Contains(text, ":"):
		return 0, fmt.Errorf("%q is not a valid time: want something like 3m5s, counted from the start of the run", text)
	case err != nil || d < 0:
		return 0, fmt.Errorf("%q is not a valid time: want something like 1.5s or 1m30s", text)
	case d > maxDuration:
		return 0, fmt.Errorf("%q is too long: want %s at most", text, formatDuration(maxDuration))
	}
	return d, nil
}

// parseLength parses a duration.
func parseLength(text string) (time.Duration, error) {
	d, err := parseInstant(text)
	if err == nil && d == 0 {
		err = fmt.Errorf("%q is too short: want more than zero, or leave it out", text)
	}
	return d, err
}

func parseAction(text string) (Action, error) {
	name, rest, opened := strings.Cut(text, "(")
	inner, closed := strings.CutSuffix(rest, ")")
	name = strings.TrimSpace(name)
	switch name {
	case "Apply", "Rest":
	case "Rival", "Close":
		if !opened || !closed || strings.TrimSpace(inner) != "" {
			return nil, fmt.Errorf("%q: want %s()", text, name)
		}
		if name == "Close" {
			return Close{}, nil
		}
		return Rival{}, nil
	default:
		f, err := fault.Parse(text)
		if err != nil && !opened && !slices.ContainsFunc(fault.All(), func(d fault.Description) bool { return d.Name == name }) {
			return nil, unknownActionError(name)
		}
		return Inject{f}, err
	}
	if !opened || !closed {
		return nil, fmt.Errorf("%q: want %s(CLUSTER)", text, name)
	}
	clusters := strings.FieldsFunc(inner, func(r rune) bool { return r == ',' || r == ' ' })
	switch {
	case name == "Apply":
		return Apply{clusters}, nil
	case len(clusters) != 1:
		return nil, fmt.Errorf("%q: want one cluster", text)
	}
	return Rest{clusters[0]}, nil
}

// unknownActionError returns the error for the name of an action that does not exist.
func unknownActionError(name string) error {
	all := []string{"Apply", "Close", "Rest", "Rival"}
	for _, d := range fault.All() {
		all = append(all, d.Name)
	}
	return names.Unknown("action", name, all)
}

// setDefaults fills in the clusters and the watched member if they were left out.
func (s *Schedule) setDefaults() {
	if s.Trial != "" {
		s.setTrialDefaults()
		return
	}
	if len(s.Clusters) == 0 {
		s.Clusters = []harness.Spec{{Name: "alpha", Members: 3}, {Name: "beta", Members: 3}}
		for i := range s.Clusters {
			for _, step := range s.Steps {
				if inject, ok := step.Action.(Inject); ok {
					s.Clusters[i] = inject.Fault.Suit(s.Clusters[i])
				}
			}
		}
	}
	if len(s.Watch) > 0 {
		return
	}
	on := harness.Ref{Cluster: s.Clusters[0].Name, Member: harness.RoleLeader}
	for _, step := range s.Steps {
		if inject, ok := step.Action.(Inject); ok {
			if m, one := inject.Fault.Member(); one && m.Member != harness.RoleWatched && s.hasMember(m) {
				on = m
			}
			break
		}
	}
	s.Watch = []harness.Ref{on}
}

// hasMember reports whether a member can exist when the manager starts: a single-member cluster has no follower.
func (s *Schedule) hasMember(m harness.Ref) bool {
	i := slices.IndexFunc(s.Clusters, func(c harness.Spec) bool { return c.Name == m.Cluster })
	return i >= 0 && (m.Member == harness.RoleLeader || m.Member == harness.RoleFollower && s.Clusters[i].Members > 1 ||
		slices.Contains(s.Clusters[i].Names(), m.Member))
}
