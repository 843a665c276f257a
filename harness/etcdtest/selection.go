package etcdtest

import (
	"flag"
	"strings"

	"github.com/stormwatch/stormwatch/harness/etcdtest/internal/search"
	"github.com/stormwatch/stormwatch/internal/shell"
)

// selectedRun returns the first run that the flag -run names as a subtest of a test. It returns false if there is none, or if the flag also
// selects the whole test.
func selectedRun(s search.Strategy, test string) (search.Run, bool) {
	for _, name := range shell.SelectedSubtests(flag.Lookup("test.run").Value.String(), test) {
		if run, ok := s.Parse(strings.ReplaceAll(name, `\.`, ".")); ok {
			return run, true
		}
	}
	return nil, false
}
