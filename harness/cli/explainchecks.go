package cli

import (
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/stormwatch/stormwatch/harness/cli/internal/help"
	"github.com/stormwatch/stormwatch/harness/fault"
	"github.com/stormwatch/stormwatch/harness/internal/model/kinds"
	runstate "github.com/stormwatch/stormwatch/harness/internal/model/run"
	"github.com/stormwatch/stormwatch/harness/oracle"
)

// checkNames returns every name that a verdict can have: those of the checks, and of what a scenario can require besides.
func checkNames() []string {
	all := mapSlice(oracle.All(), oracle.Oracle.Name)
	for _, name := range runstate.Requirements {
		if !slices.Contains(all, name) {
			all = append(all, name)
		}
	}
	return all
}

// checkTexts has the explanation of each check. The first sentence is its summary.
var checkTexts = map[string]string{
	"freshness": "The client's data keeps up with etcd. After a fault begins or ends, it may be as old as the column BOUND says; later " +
		"it has to follow closely again. Time in which no client could read does not count. `--within` sets another limit.",
	"no way back": "The client's data never rolls back to an older state.",
	"nothing lost": "The client misses no update. A view at a revision shows exactly the commits up to that revision, no watch skips " +
		"an update, and the client overwrites none that it has not seen.",
	"availability": "The program keeps answering its `--probe`. Probes do not count while etcd cannot serve, or while the program " +
		"still has time to recover.",
	"isolation":    "A fault in one cluster does not make the client's data from another cluster stale.",
	"idle timeout": "If the client has an idle timeout, it fires after that much silence, and never while all is well.",
	"own keys": "The client's own keys exist while all is well, and return soon after a fault. A Go client removes them when it is " +
		"closed. Other clients' keys are left alone.",
	"one owner": "A lock or leadership never has two owners, or an owner without its key. A wanted lock gets a new owner in time. " +
		"With `--leads` or `--works`, a program acts as the leader only while it holds its lock. A controller changes objects only " +
		"while it holds the lease.",
	"end state": "Once the faults have ended, your `--check` passes, and a Kubernetes controller has harmed no object.",
	"leaks": "No goroutine, connection, watch or lease is left behind or piles up, nor do old values. No removed cluster is served, " +
		"and no request goes to a client two minutes after it was closed.",
	"gentleness": "The client's dials, requests and watches stay within a budget. It does not keep sending requests that etcd " +
		"refuses, or leave a healthy or slightly slow member.",
	"honesty": "The client reports its health truthfully. A stale view does not claim to be up to date, and a fresh one does not " +
		"claim the opposite for long.",
	"recovery": "The client recovers from a fault in time. In a trial of `request-faults`, it gets back to what it had without a " +
		"fault. In other scenarios, its data is fresh again within the time in the column BOUND. After a job has failed, " +
		"a rerun succeeds in time, or your `--check` passes.",
	"second run": "A job that is run again, and exits with status 0, passes your `--check`. Otherwise it has done a step twice, or " +
		"has skipped one. See docs/jobs.md.",
	"no crash": "The client does not panic, exit or spin. A program may exit with status 0 once it has released everything, and " +
		"with `--restart` also because of a fault. A job may exit with any status, but must not hang, miss your `--within` " +
		"or have a runtime fault. After a crash, nothing else is checked.",
	"load": "The workload keeps writing. This checks the run and not your client, so a gap makes the run \"not judged\".",
	"watch promises": "etcd delivers every event once and in order, unless a fault prevents it. This checks etcd and not your client, " +
		"so a violation makes the run \"not judged\".",

	"start": "The client starts, and shows current data in time. For a program that needs longer, raise `--ready-within`.",
	"fresh": "The client shows a new update in time, at a point where the scenario waits for one, such as after healing a fault.",
	"calm":  "The client's data stays fresh during a fault that should not affect it, such as one in another cluster.",
	"steady": "The cluster keeps its leader while a member is only slow. This checks the run and not your client, so an election " +
		"makes the run \"not judged\".",
	"owner": "Every lock gets an owner in time, at a point where the scenario waits for one. The TTL of the client's lease must be " +
		"short enough to wait for.",
	"apply":             "The client accepts a new configuration without an error.",
	"idle timeout said": "A client with an idle timeout reports it in time, once its watch has gone silent.",
	"measured":          "The scenario records how long the client took to recover. This never fails.",
	"impact": "The faults have hit something that the client was using. This never fails: a built-in scenario that has tested " +
		"nothing of a program is skipped, with the reason.",
}

// checkTopic returns the topic of a check.
func checkTopic(name string) topic {
	summary, _, _ := strings.Cut(checkTexts[name], ". ")
	return topic{name, "check", strings.TrimSuffix(summary, "."), func(out io.Writer) {
		fmt.Fprintf(out, "# %s: a check\n\n%s\n\n%s\n\n", name, help.Wrap(checkTexts[name]), help.Wrap("If a check fails, `--verbose` "+
			"prints the evidence, and `--report FILE` draws the timeline. For the time limits and the outcomes of a run, see "+
			"docs/reference/verdicts.md."))
	}}
}

// faultTopic returns the topic of a fault.
func faultTopic(d fault.Description) topic {
	use := "Use it in a schedule for `try`. It lasts until the end, unless you add a time such as `for 30s`. " +
		"See docs/reference/schedules.md."
	switch {
	case kinds.Of(d.Name).Is(kinds.Job):
		use = "It works only in a trial of a job. See docs/jobs.md."
	case kinds.Of(d.Name).Is(kinds.Trial):
		use = "It works only in a trial, such as those of the scenario `request-faults`. See docs/reference/request-faults.md."
	case d.Once:
		use = "Use it in a schedule for `try`. It needs no healing. See docs/reference/schedules.md."
	}
	switch {
	case d.TLS:
		use = "Its cluster needs TLS. " + use
	case d.Auth:
		use = "Its cluster needs authentication. " + use
	}
	return topic{d.Name, "fault", d.About, func(out io.Writer) {
		fmt.Fprintf(out, "# %s: a fault\n\n%s\n\n    %s\n\n%s\n\n", d.Name, help.Wrap("Effect: "+d.About+"."), d.Usage, help.Wrap(use))
	}}
}
