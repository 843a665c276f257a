package main

import (
	"fmt"
	"go/constant"
	"go/token"
	"go/types"
	"maps"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"go.etcd.io/etcd/api/v3/version"

	"github.com/stormwatch/stormwatch/harness/bound"
	"github.com/stormwatch/stormwatch/harness/point"
	"github.com/stormwatch/stormwatch/harness/soak"
	"github.com/stormwatch/stormwatch/manager/guard"
	"github.com/stormwatch/stormwatch/manager/tidb"
	"github.com/stormwatch/stormwatch/scenarios"
)

// figures maps the phrases of a page to the value that replaces their @.
type figures map[string]any

// documentedFigures returns the figures in the prose of each page.
func documentedFigures(t *testing.T) map[string]figures {
	in := func(file, pattern string) any { return valueIn(t, file, pattern) }
	of := func(file, name string) any { return in("harness/"+file+".go", `\b`+name+` += @`) } // an unexported constant
	text := func(file, pattern string) string { return captures(t, pattern, readRepoFile(t, file))[0] }
	byDefault := func(flag string) string { return text(commandsPage, flag+` .*\(default: (\w+)`) }
	statuses := map[string]int{"StatusCreated": 201, "StatusConflict": 409, "StatusServiceUnavailable": 503}
	status := func(pattern string) int { return statuses[text("harness/lab/api.go", pattern)] }
	times := func(n any, d time.Duration) time.Duration { return time.Duration(n.(int)) * d }

	const attend = "harness/cli/internal/attend/attend.go"
	production := bound.Bounds{Timing: bound.Production()}
	program := bound.Bounds{Timing: bound.Outside().With(bound.Manager{})}
	poller := bound.Bounds{Timing: bound.Outside().With(bound.Manager{Poll: time.Second})}
	attended := program
	attended.Timing.Observe = in(attend, `Timing.Observe = @`).(time.Duration)
	reads := in(attend, `Every: @`).(time.Duration)
	polls := of("internal/model/delivery/follow", "minPollReads").(int)
	goVersion := text("go.mod", `(?m)^go (\d+\.\d+)`)
	megabytes := in("internal/text/text.go", `maxSize = @`).(int) >> 20
	deadConnection := in("harness/fault/api_server.go", `Recovery: @`)
	recovery := func(column int) time.Duration {
		d, err := time.ParseDuration(text("docs/measurements.md", fmt.Sprintf(`hung-leader-disk +reference(?: +\S+){%d} +(\S+)`, column)))
		require.NoError(t, err)
		return d.Round(100 * time.Millisecond)
	}
	const hung, missed, moved = 5 * time.Second, 7 * time.Second, 20 * time.Second // the example of the staleness rule
	rows := func(pattern string) int { return len(captures(t, pattern, readRepoFile(t, "examples/bugs/README.md"))) }
	bugs, missedBugs := rows("(?m)^(\\| `)"), rows(`(?m)(\| no \|)$`)
	watch, err := guard.Options{}.Complete()
	require.NoError(t, err)
	preset := func(field string) any { return in("manager/config.go", `&c.`+field+`, @`) }

	return map[string]figures{
		"docs/haproxy.md": {
			"failed its check for @": times(in("deploy/haproxy.cfg", `check inter 500ms fall @`).(int)-1, 500*time.Millisecond),
			"A check may take @":     times(in("deploy/haproxy.cfg", `timeout check @s`), time.Second),
		},
		"docs/stormwatch-yaml.md": {"at most @ MB": of("cli/internal/config/file", "maxSize").(int) >> 20},
		"README.md": {
			"The built-in etcd is @;": version.Version,
			"Go @ or later":           goVersion,
			"a median of @":           recovery(2),
			"at worst in @":           recovery(4),
			"catches @ bugs":          fmt.Sprintf("%d of %d", bugs-missedBugs, bugs),
		},
		"CONTRIBUTING.md": {
			"Go @ or later":     goVersion,
			"at most @ columns": in("Makefile", `longer than @ columns`),
		},
		"docs/traffic.md": {
			"once @ of the old leases":  of("internal/model/delivery/abandoned", "minPile"),
			"expire within @":           of("internal/model/delivery/abandoned", "shortIdle"),
			"reads it @ times":          polls,
			"@, Stormwatch rewrites":    program.Timing.Load,
			"range (up to @)":           of("internal/etcd/cluster/rewrite", "maxRanges"),
			"lease of more than @":      of("internal/model/delivery/leased", "MaxLease"),
			"nothing new for @":         program.Election(),
			"gets @ that time":          in("harness/internal/client/managers/traffic.go", `return @ \* m.run.Bounds`),
			"renewal in the first @ of": times(in("harness/oracle/ownkeys.go", `f.From\+@\*m.Timing.Election`), program.Timing.Election),
		},
		"docs/troubleshooting.md": {
			"intervals over @": of("internal/client/program/ready", "DefaultReady").(time.Duration) / time.Duration(polls),
			"more than @ late": program.Timing.Slack,
			"retry the run @":  of("stall", "maxAttempts").(int) - 1,
		},
		"docs/probes.md": {
			"once @ of any":                 of("internal/judge/probes/probes", "FailureThreshold"),
			"@ probes in a row":             of("internal/judge/probes/probes", "Window"),
			"until @ probes":                of("internal/judge/probes/probes", "Window"),
			"runs @, for at most":           "twice a second",
			"@. It fails if":                of("internal/judge/probes/probes", "Timeout"),
			"waits more than @":             of("internal/judge/probes/probes", "Interval"),
			"it may be @ older than usual":  of("record/probes", "sampleAge"),
			"@ or more values side by side": of("oracle/growth", "minOldValues").(int) + 1,
			"@ and up":                      of("internal/etcd/cluster/templates", "firstID"),
		},
		"docs/locks.md": {
			"which starts @.":                of("internal/client/program/work", "leadsInterval"),
			"silent for @ the longest pause": in("harness/internal/client/managers/work.go", `worked\(@\*pause`),
			"An act may come @ before":       program.Calm(),
			"must act within @ of its start": of("internal/client/program/ready", "DefaultReady").(time.Duration) / 2,
			"real time tolerates @":          program.Timing.Slack,
		},
		"docs/programs.md": {
			"takes up to @ MB":             of("cli/keys", "maxKeysFile").(int) >> 20,
			"includes the first @":         of("internal/client/program/output", "maxNotes"),
			"quotes the first @":           of("../internal/supervisor/log", "maxLines"),
			"`--ready-within` (default @)": byDefault("--ready-within"),
			"`--stop-within` (default @)":  byDefault("--stop-within"),
			"not checked for @":            program.Calm(),
			"then after @":                 of("internal/client/program/program", "initialBackoff"),
			"doubling up to @":             of("internal/client/program/program", "maxBackoff"),
			"resets after @":               of("internal/client/program/program", "backoffReset"),
		},
		"docs/view-format.md": {
			"object every @":   program.Timing.Observe,
			"writes the key @": program.Timing.Load,
			"from 1 to @":      of("internal/etcd/cluster/templates", "MaxN"),
			"no facts for @":   program.Start(1),
		},
		"docs/game-days.md": {
			"@ for a program that watches": attended.Regain(1),
			"no writes for @":              of("cli/attend", "attendWindow"),
			"writes a key @":               in("harness/cli/internal/attend/write.go", `run.Poll\(ctx, @`),
			"unresponsive for @":           of("cli/internal/attend/window", "maxSilence"),
			"@ after a kill":               times(of("cli/internal/attend/write", "writeLeaseTTL"), time.Second),
			"recent changes @":             times(of("cli/internal/attend/members", "readsForCheck"), reads),
			"exits with status @":          of("cli/cli", "exitNotJudged"),
		},
		"docs/kubernetes.md": {
			"The @ scenarios":     len(scenarios.ForControllers()),
			"come @ late":         of("../scenarios/controllers", "cacheLag"),
			"still leads @ after": deadConnection,
			"allows more than @":  deadConnection,
			"needs at least @":    of("internal/judge/objects/objects", "minPeers"),
		},
		"docs/lab.md": {
			"heartbeat @":         production.Timing.Heartbeat,
			"election timeout @":  production.Timing.Election,
			"keeps @":             times(of("report/page/data", "liveHistory"), time.Millisecond),
			"| @, once the fault": status(`(\w+), injected`),
			"Status @ means":      status(`return http.(\w+)\n}`),
			"@ that the session":  status(`errEnded\):\s+return http.(\w+)`),
		},
		"docs/reference-manager.md": {
			"`ProbeInterval` | @":      watch.ProbeInterval,
			"`ProbeTimeout` | @":       watch.ProbeTimeout,
			"`ProbeGrace` | @":         watch.ProbeGrace,
			"`ProgressInterval` | @":   watch.ProgressInterval,
			"`IdleTimeout` | @":        watch.IdleTimeout,
			"`Quarantine` | @":         watch.Quarantine,
			"`RequestTimeout` | @":     watch.RequestTimeout,
			"`CreateTimeout` | @":      watch.CreateTimeout,
			"`BackoffBase` | @":        watch.BackoffBase,
			"`BackoffCap` | @":         watch.BackoffCap,
			"`SyncInterval` | @":       watch.SyncInterval,
			"`KeepAliveTime` | @":      watch.KeepAliveTime,
			"`KeepAliveTimeout` | @":   watch.KeepAliveTimeout,
			"`LeaseTTL` | @":           preset("LeaseTTL"),
			"`RefreshInterval` | @":    preset("RefreshInterval"),
			"`RegisterTimeout` | @":    preset("RegisterTimeout"),
			"`CloseTimeout` | @":       preset("CloseTimeout"),
			"gets @ tries":             in("manager/config.go", `c.RegisterTries = @`),
			", @ apart":                preset("RegisterPause"),
			"progress request every @": tidb.PresetBR().ProgressInterval,
			"idle timeout of @":        tidb.PresetBR().IdleTimeout,
		},
		failpointsPage: {
			"from 1 to @": point.Managers,
		},
		"docs/measurements.md": {
			"not recovered after @":             of("bench/bench", "maxWaitVirtual"),
			"by @, the interval between writes": production.Timing.Load,
			"With up to @ keys":                 in("manager/guard/options.go", `few, seldom = @`),
			"compared every @":                  in("manager/guard/options.go", `few, seldom = \d+, @`),
		},
		"docs/fixed-clients.md": {
			"another member @": times(in("examples/programs/checked.py", `cycle\(others\):\s+time.sleep\(@`), time.Second),
		},
		"docs/nightly.md": {
			"with @ in parallel": of("cli/internal/runner/engine", "embeddedRunsPerCPU"),
			"with @ shards":      in("deploy/soak-job.yaml", `completions: @`),
			"for @ days":         in("deploy/soak-job.yaml", `-mtime \+@`),
			"user @":             in("deploy/soak-job.yaml", `runAsUser: @`),
		},
		"docs/file-formats.md": {
			"at most @ entries": of("report/effects", "maxSeries"),
			"the number @ |":    soak.Version,
			", @: `attended`":   of("cli/attend", "attendWindow"),
			"and exits with @":  of("cli/cli", "exitUsage"),
		},
		"docs/request-faults.md": {
			"etcd's own @":        5*time.Second + 2*production.Timing.Election,
			"unreachable for @":   of("internal/etcd/traps/outage", "outage"),
			"takes more than @":   of("trial", "recoveryLimit"),
			"lives longer than @": of("trial", "recoveryLimit").(time.Duration) - of("trial", "afterExpiry").(time.Duration),
			"its TTL and @":       of("trial", "afterExpiry"),
			"gets @ trials":       of("trials", "defaultTrials"),
			"runs @ at once":      of("workers", "trialsAtOnce"),
			"with @ members":      of("confirm", "confirmMembers"),
			"runs last @":         of("trial", "steadyTime"),
		},
		"docs/schedules.md": {
			"with @ members each": in("harness/schedule/parse.go", `"alpha", Members: @`),
			"come within @":       of("internal/client/managers/hits", "reconcileTimeout"),
			"starts at @":         of("schedule/parse", "defaultStart"),
			"are @ steps":         of("schedule/check", "maxSteps"),
			", @ clusters":        of("schedule/check", "maxClusters"),
			", @ and":             of("schedule/check", "maxDuration"),
			"@ MB":                megabytes,
		},
		"docs/soak.md": {
			"@ such runs in a row": of("soak/soak", "maxUnjudged"),
			"the first @ failures": soak.Explanations,
			"used @ of a limit":    of("soak/summary", "approachThreshold"),
		},
		"docs/verdicts.md": {
			"give or take @":            production.IdleLate(),
			"A controller gets @":       of("internal/judge/objects/backlog", "RetryTime"),
			"or @ for a controller":     of("internal/client/program/check", "controllerCheckTimeout"),
			"still busy @ later":        of("internal/judge/objects/backlog", "DrainTimeout"),
			"recovers, for up to @":     bound.Bounds{Timing: bound.Production()}.Overtime(),
			"if it has not passed @":    production.Overtime(),
			"hangs at @":                hung,
			"next update at @":          missed,
			"T is over at @":            hung + production.Regain(1),
			"limit drops to @":          production.Usual(),
			"that member at @":          moved,
			"a view that is @ old":      moved - missed,
			"*freshness* by @":          moved - missed - production.Usual(),
			"T is @":                    production.Regain(1),
			"may be @ older":            production.Usual(),
			"T and the @":               production.Usual(),
			"an extra @ poll intervals": (poller.Usual() - program.Usual()).Seconds(),
			"| passed | @":              of("cli/cli", "exitPassed"),
			"| failed | @":              of("cli/cli", "exitFailed"),
			"| not judged | @":          of("cli/cli", "exitNotJudged"),
			"usage error gives @":       of("cli/cli", "exitUsage"),
			"at most @ runs":            of("cli/save", "maxFullRecords"),
		},
		"docs/go-service.md": {
			"@ FAILED":               fmt.Sprintf("%.3fs", program.Regain(1).Seconds()),
			"Go @ or later":          text("Makefile", `ngo (\d+\.\d+)`),
			"etcd client @ or later": text("Makefile", `CLIENTS := (\S+)`),
		},
		managerGuide: {
			"@ keys, large values": in("fakes/documents/documents.go", `archiveSize += @`),
		},
	}
}

// notFromCode has patterns for the figures that our code does not set.
var notFromCode = []string{
	// Code, links and versions.
	"```.*?```", "`.*?`", `\]\(.*?\)`, `\d+\.\d+\.\d+`, `Go 1\.\d+`, "64-bit",
	// Measurements and estimates, which depend on the machine.
	`about \S+ \S+`, `(\| [\d.,]+ ){2,}`, "a minute or two", "two to four minutes", "A thousand records", "an hour passes",
	"exits 0.05 s", "two updates per second.*? 0.4 cores", "10 to 60 tries", "a hundred times faster", "16 processors",
	"after half a minute", "1 kB keys", "against 30 of them; of the other ten it catches four",
	// Facts about other software.
	"May 2026", `#\d+`, "48 minutes", "gRPC backs off for up to two minutes", "10,000 writes",
	// Examples, and counts of what the page itself shows.
	"three( things| ways| questions| versions| more rules| years|\\.)", "read twice", "in turn for five minutes",
	"18 minutes have shrunk", "the last 60 seconds",
}

// Every figure in a page's prose must be in one of the two lists above, so a new one cannot go untested.
func TestDocumentedFiguresMatchTheCode(t *testing.T) {
	const unit = `(ms|s|min|seconds?|minutes?|hours?|days?|[kMG]B)`
	figure := regexp.MustCompile(`(?i).{0,30}\b([\d.]+ ?` + unit + `|(once an?|half an?|per|two) ` + unit +
		`|every second|a minute|an hour|\d\d+|twice|three|four|five|six|seven|eight|nine|ten|twenty|fifty|hundred|thousand)\b.{0,20}`)
	exempt := regexp.MustCompile(strings.Join(notFromCode, "|"))
	table := documentedFigures(t)
	for _, page := range documents {
		if page == "docs/scenarios.md" { // generated
			continue
		}
		rest := readUnwrapped(t, page)
		for _, phrase := range slices.Sorted(maps.Keys(table[page])) {
			value := table[page][phrase]
			pattern := regexp.MustCompile("(?i)" + strings.Replace(regexp.QuoteMeta(phrase), "@", spellings(value), 1))
			if !pattern.MatchString(rest) {
				t.Errorf("%s should say %q", page, strings.Replace(phrase, "@", fmt.Sprint(value), 1))
			}
			rest = pattern.ReplaceAllString(rest, "…")
		}
		for _, unlisted := range figure.FindAllString(exempt.ReplaceAllString(rest, "…"), -1) {
			t.Errorf("%s has a figure that is in neither documentedFigures nor notFromCode: %q", page, unlisted)
		}
	}
}

func TestMeasurementsUseCurrentBound(t *testing.T) {
	want := fmt.Sprintf("%.3fs", bound.Bounds{Timing: bound.Production()}.Regain(1).Seconds())
	for _, limit := range captures(t, `(?m)^\S+ +reference +\d+(?: +\S+){4} +(\S+)`, readRepoFile(t, "docs/measurements.md")) {
		require.Equal(t, want, limit, "BOUND has changed: measure again")
	}
}

// inWords lists how the pages write a value without digits.
var inWords = map[any]string{
	0.5: "half", 2: "twice", 3: "three", 4: "four", 10: "ten", 20: "twenty", 100: "a hundred", 300: "three hundred",
	1000: "(a )?thousand", 20_000: "20,000",
	time.Second / 2: "(twice|half) a second", time.Second: "(once a|every|per) second", 5 * time.Second: "five seconds",
	time.Minute: "(once )?(a )?minute", 3 * time.Minute: "three minutes", time.Hour / 2: "half an hour", time.Hour: "an hour",
}

// spellings returns a pattern for the ways to write a value.
func spellings(value any) string {
	ways := regexp.QuoteMeta(fmt.Sprint(value))
	if d, ok := value.(time.Duration); ok {
		ways += fmt.Sprintf("|%d ms|%g s|%g min|%g days", d.Milliseconds(), d.Seconds(), d.Minutes(), d.Hours()/24)
	}
	if words, ok := inWords[value]; ok {
		ways += "|" + words
	}
	return `\b(` + ways + `)\b`
}

// valueIn evaluates the constant expression that a file has at the @ of a pattern. It returns an int, a float64 or a time.Duration.
func valueIn(t *testing.T, file, pattern string) any {
	t.Helper()
	const factor = `(?:[\d_.]+|time\.\w+)`
	expression := captures(t, strings.Replace(pattern, "@", `(`+factor+`(?: ?(?:\*|<<|/|\+) ?`+factor+`)*)`, 1), readRepoFile(t, file))[0]
	plain := strings.NewReplacer("time.Millisecond", "1e6", "time.Second", "1e9", "time.Minute", "60e9", "time.Hour", "3600e9")
	result, err := types.Eval(token.NewFileSet(), nil, token.NoPos, plain.Replace(expression))
	require.NoError(t, err, file)
	value, _ := constant.Float64Val(result.Value)
	switch {
	case strings.Contains(expression, "time."):
		return time.Duration(value)
	case result.Value.Kind() == constant.Int:
		return int(value)
	}
	return value
}
