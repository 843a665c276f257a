package chaos

import (
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

var update = flag.Bool("update", false, "write the golden files of this package again")

// Each file in testdata/queue describes a search above the separator, and has its runs below it. The description has these lines:
//
//	runs N                          Queue.Runs; the default is 100
//	faults N                        Queue.Faults; the default is 2
//	favor-refusals                  Queue.FavorRefusals
//	without ENTRY...                Filter.Without
//	RUN offers POINT FAULT...       a point after the run's last fault; "extra" among the faults means that the healthy run lacks it
//	RUN fails
const separator = "----\n"

func TestQueueMatchesGoldenFiles(t *testing.T) {
	files, err := filepath.Glob("testdata/queue/*.txt")
	require.NoError(t, err)
	require.NotEmpty(t, files)

	for _, file := range files {
		t.Run(filepath.Base(file), func(t *testing.T) {
			content, err := os.ReadFile(file)
			require.NoError(t, err)
			description, want, _ := strings.Cut(string(content), separator)

			got := parseSearch(t, description).transcript()
			if *update {
				require.NoError(t, os.WriteFile(file, []byte(description+separator+got), 0o644))
				return
			}
			require.Equal(t, want, got)
		})
	}
}

// fakeSearch drives a Queue with the results that a golden file describes, instead of running a test.
type fakeSearch struct {
	t      *testing.T
	queue  Queue
	offers map[string][]offer // the possible further faults, by the name of the run that found them
	totals map[string]int     // how often the run without faults reached each source of faults
	fails  map[string]bool
	unused map[string]bool // the runs that the golden file mentions, but that the queue has not yet returned
	output strings.Builder
}

func parseSearch(t *testing.T, description string) *fakeSearch {
	s := &fakeSearch{
		t: t, queue: Queue{Runs: 100, Faults: 2},
		offers: map[string][]offer{}, totals: map[string]int{}, fails: map[string]bool{}, unused: map[string]bool{},
	}
	for line := range strings.Lines(description) {
		if words := strings.Fields(line); len(words) > 0 && words[0] != "#" {
			require.NoError(t, s.parseLine(words), line)
		}
	}
	return s
}

func (s *fakeSearch) parseLine(words []string) (err error) {
	switch {
	case words[0] == "runs":
		s.queue.Runs, err = strconv.Atoi(words[1])
	case words[0] == "faults":
		s.queue.Faults, err = strconv.Atoi(words[1])
	case words[0] == "favor-refusals":
		s.queue.FavorRefusals = true
	case words[0] == "without":
		s.queue.Filter.Without, err = ParseEntries(strings.Join(words[1:], " "))
	case words[1] == "fails":
		s.fails[words[0]] = true
		s.unused[words[0]] = true
	case words[1] == "offers":
		s.addOffer(words[0], words[2], words[3:])
		s.unused[words[0]] = true
	default:
		err = fmt.Errorf("unknown word %q", words[1])
	}
	return err
}

func (s *fakeSearch) addOffer(run, point string, faults []string) {
	source, number, _ := strings.Cut(point, "#")
	n, _ := strconv.Atoi(number)
	o := offer{Source: source, Line: placement{point: point}.line(), N: max(n, 1), Total: max(n, 1)}
	for _, fault := range faults {
		if fault == "extra" {
			o.Total += s.totals[source]
			continue
		}
		plan, ok := ParsePlan(fault + "@" + point)
		require.True(s.t, ok, "%s@%s", fault, point)
		o.Faults = append(o.Faults, plan...)
	}

	s.offers[run] = append(s.offers[run], o)
	if run == emptyPlan {
		s.totals[source] = o.Total
	}
}

// transcript takes runs from the queue in the same way as Chaos. It returns their names, followed by a summary of the queue's final state.
func (s *fakeSearch) transcript() string {
	s.try(nil)
	for {
		guess := s.queue.Peek(1)
		plan, ok := s.queue.Pop()
		if !ok {
			require.Empty(s.t, guess)
			break
		}
		require.Equal(s.t, []Plan{plan}, guess)
		s.try(plan)
	}
	require.Empty(s.t, s.unused, "these runs never came")

	for _, f := range s.queue.Failures {
		fmt.Fprintf(&s.output, "group %s: %d left out, accepted by %v\n", f.Plan, f.LeftOut, f.Entries)
	}
	for _, e := range s.queue.Filter.Without {
		fmt.Fprintf(&s.output, "removed: %d with %s\n", s.queue.Removed[e], e)
	}
	if single, several := s.queue.Left(); single+several > 0 {
		fmt.Fprintf(&s.output, "left: %d with one fault, %d with several; never tried: %v\n", single, several, s.queue.Untried())
	}
	return s.output.String()
}

func (s *fakeSearch) try(plan Plan) {
	run := plan.String()
	delete(s.unused, run)
	if !s.fails[run] {
		fmt.Fprintln(&s.output, run)
		s.queue.Extend(plan, Result{Totals: s.totals, Offers: s.offers[run]})
		return
	}

	fmt.Fprintln(&s.output, run, "FAILS")
	s.queue.Fail(plan)
	for {
		simpler, ok := s.queue.PopSimpler(plan)
		if !ok {
			return
		}
		s.try(simpler)
	}
}
