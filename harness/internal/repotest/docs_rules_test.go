package repotest

import (
	"regexp"
	"sync"

	"github.com/stormwatch/stormwatch/internal/testutil"
)

// shortenRule rewrites a documented command, or a file that a document shows, so that it takes less time in the test.
type shortenRule struct {
	document string // limits the rule to one page, if set
	match    *regexp.Regexp
	short    string // what replaces the match
	why      string
}

// shortenRules lists the rules that make slow documented commands quicker. They do not apply in the nightly tier (-all). A rule only makes
// a command do less work. All matching rules are applied in order.
var shortenRules = []shortenRule{
	{"", regexp.MustCompile(`--for \S+`), "--seeds 1-1", "a soak of one seed"},
	{"", regexp.MustCompile(`^soak `), "soak --plain --explain=false ", "no replay build, and failures are not shrunk"},
	{"", regexp.MustCompile(`^(bench .*)`), "$1 --runs 1 --case leader-killed", "one seed and one case"},
	{"", regexp.MustCompile(`^go test (\S+/\.\.\.)$`), "go list $1", "make test and test-long run the tests of these packages"},
	{"", regexp.MustCompile(`^go test (\./scenarios) -run .*`), "go list $1", "make test runs this test"},
	{"", regexp.MustCompile(`^go install `), "go list ", "the test binary acts as the command"},
	{contractGuide, regexp.MustCompile(`^go test `), "go test -short ", "only the scripted runs"},
}

// slowBuilds matches the documented commands that compile another module or the Go runtime, or that need another version of etcd. They run
// only in the nightly tier (-all).
var slowBuilds = regexp.MustCompile(
	`^(go -C examples (run|test) |CGO_ENABLED=0 go build |\.build/)|benchstat|etcd build |--etcd-binary |Upgrade\(`,
)

// testedElsewhere lists the commands that cannot run here, with the reason and the test that covers them.
var testedElsewhere = []struct {
	match *regexp.Regexp
	test  string // the test that covers the command
	why   string
}{
	{
		regexp.MustCompile(`^(docker|kubectl) `), "TestNightlyCronJobVariesSeedsAndResumes",
		"there is no registry and no cluster here",
	},
	{
		regexp.MustCompile(` --against HEAD`), "TestDocumentedWorkflowComparesWithTheOldCode",
		"the reader's service is in no repository here",
	},
}

// needsUserProgram lists the pages whose commands need a program of the reader, and why. These commands are only parsed.
var needsUserProgram = map[string]string{
	"docs/reference/init.md": "it sets up the reader's module; the tests of internal/workspace run init in a small one",
	kubernetesGuide:          "./bin/manager is the reader's controller, and needs an API server; make test-kubernetes runs one",
}

// appliedRules holds the index of each rule in shortenRules that has been applied. It is a sync.Map because documents are tested in
// parallel.
var appliedRules sync.Map

// shorten applies shortenRules to a command's arguments or to the text of a file. It returns the new text, and the reason of each rule that
// matched.
func shorten(document, text string) (short string, why []string) {
	if testutil.IsNightly() {
		return text, nil
	}
	for i, r := range shortenRules {
		if r.document != "" && r.document != document || !r.match.MatchString(text) {
			continue
		}
		text = r.match.ReplaceAllString(text, r.short)
		why = append(why, r.why)
		appliedRules.Store(i, true)
	}
	return text, why
}
