package cli

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/cli/internal/config"
	"github.com/stormwatch/stormwatch/harness/cli/internal/keys"
	"github.com/stormwatch/stormwatch/harness/cli/internal/runner"
	"github.com/stormwatch/stormwatch/harness/internal/extensions/kubernetes/kube"
	"github.com/stormwatch/stormwatch/harness/internal/extensions/trials"
	"github.com/stormwatch/stormwatch/harness/schedule"
)

// programCandidate returns the candidate for a program.
func (c Catalogue) programCandidate(p *config.Program) (harness.Candidate, error) {
	if err := p.Validate(); err != nil {
		return harness.Candidate{}, err
	}
	complete, _ := p.WithProjectDefaults()
	e := complete.Exec
	var err error
	if e.Workloads, err = programWorkloads(p, c.workloadsForPrograms(), c.keys); err != nil {
		return harness.Candidate{}, err
	}
	return e.Candidate(), nil
}

// programWorkloads returns the workloads that a program can run with. The first is the default, and uses its own keys if it has any.
func programWorkloads(p *config.Program, all []*harness.Workload, loader *keys.Loader) (workloads []*harness.Workload, err error) {
	locks, err := parseOwns(p.Owns)
	if err != nil {
		return nil, err
	}
	if p.Placeholders().ShowsWork() && len(locks) > 1 {
		return nil, errors.New("--leads and --works are about one lock: give --owns once, or not at all")
	}
	if p.Kubernetes && len(p.Write)+len(locks) == 0 { // the API server records which Lease object the controller uses
		locks = []harness.Lock{{Subject: harness.Subject{Name: "leader"}, Prefix: kube.LeaseKey("")}}
	}
	if p.Placeholders().ShowsWork() && len(p.Write) == 0 && p.Keys == "" {
		own := harness.Keys(nil)
		own.Things = locks
		workloads = append(workloads, own)
	} else if len(p.Write)+len(locks) > 0 || p.Keys != "" {
		own, err := customWorkload(p.Write, locks)
		if err == nil && p.Keys != "" {
			own, err = loader.AddTo(own, p)
		}
		if errors.Is(err, runner.ErrInterrupted) {
			return nil, incompleteError{err}
		}
		if err != nil {
			return nil, err
		}
		workloads = append(workloads, own)
	}
	if p.Kubernetes {
		return workloads, checkObjects(p)
	}
	if p.Keys != "" || p.Job {
		return workloads, nil
	}
	for _, w := range all {
		if own := *w; len(locks) > 0 {
			own.Things = locks
			w = &own
		}
		workloads = append(workloads, w)
	}
	return workloads, nil
}

// parseOwns parses the values of --owns.
func parseOwns(owns []string) (locks []harness.Lock, err error) {
	for _, text := range owns {
		name, prefix, ok := strings.Cut(text, "=")
		if !ok || name == "" || prefix == "" {
			return nil, fmt.Errorf("--owns %q: want a name and a key prefix, such as leader=/election/",
				text)
		}
		if lease, is := strings.CutPrefix(prefix, "lease:"); is {
			if namespace, object, ok := strings.Cut(lease, "/"); !ok || namespace == "" || object == "" {
				return nil, fmt.Errorf("--owns %q: want the namespace and the name of the Lease object, such as "+
					"leader=lease:my-system/my-operator", text)
			}
			prefix = kube.LeaseKey(lease)
		}
		locks = append(locks, harness.Lock{Subject: harness.Subject{Name: name}, Prefix: prefix})
	}
	return locks, nil
}

// checkObjects returns an error unless every --write is an object that an API server can read.
func checkObjects(p *config.Program) error {
	for _, text := range p.Write {
		if key, _, _ := strings.Cut(text, "="); kube.ConfigMapPath(key) == "" {
			return fmt.Errorf("--write %q: want a ConfigMap as stored in etcd, such as "+
				`'/registry/configmaps/default/limit={"apiVersion":"v1","kind":"ConfigMap",`+
				`"metadata":{"name":"limit","namespace":"default","uid":"1"},"data":{"n":"{n}"}}'`, text)
		}
	}
	return nil
}

// workloadsForPrograms returns the workloads that a program can run with, the default first.
func (c Catalogue) workloadsForPrograms() []*harness.Workload {
	if len(c.Workloads) > 0 {
		return c.Workloads
	}
	return c.workloads()
}

// defaultScenarios returns the default scenarios that apply to a program with the given workload. Those that need credentials apply only
// if its command names them: a program that reads its clusters from standard input may ignore theirs.
func (c Catalogue) defaultScenarios(p *config.Program, workload string) (names []string, err error) {
	m, err := c.programCandidate(p)
	if err != nil {
		return nil, err
	}
	owns := p.Placeholders().ShowsWork() || slices.ContainsFunc(m.Workloads, func(w *harness.Workload) bool {
		return len(w.Things) > 0 && w.Name == cmp.Or(workload, m.Workloads[0].Name)
	})
	lacksCredentials := func(s harness.Spec) bool {
		auth, tls := p.Placeholders().Credentials(s.Name)
		return s.Auth && !auth || s.TLS && !tls
	}
	defaults := c.ForPrograms
	if len(c.ForControllers) > 0 && p.Kubernetes {
		defaults = c.ForControllers
	}
	if p.Probe != "" && len(p.Write) > 0 && !p.Kubernetes && len(defaults) > 0 {
		defaults = slices.Concat(defaults, c.ForProbes)
	}
	for _, name := range defaults {
		s, err := c.scenario(name)
		if err != nil {
			return nil, err
		}
		if p.Job && s.Trials == nil {
			continue
		}
		if (owns || !s.Owners) && !slices.ContainsFunc(s.Clusters, lacksCredentials) {
			names = append(names, name)
		}
	}
	return names, nil
}

// timeEstimate returns a message that estimates how long a plan with a program takes in real time.
func (p *plan) timeEstimate() string {
	if p.client.IsJob() {
		return "running in real time: the job runs twice without a fault, and then at least once in each trial"
	}

	e := p.engines[0]
	runs := len(p.tasks) * p.seeds.count() * len(p.engines)
	rounds := func(n int) time.Duration { return time.Duration((n + p.parallelism(e) - 1) / p.parallelism(e)) }
	perRun := 40 * time.Second // three elections, a start and twice the time that a watch may be stale
	more := ", plus two TTLs if the program owns anything under a lease"
	switch {
	case p.client.IsController(): // API servers start slowly, and a lease of 15 s changes hands
		perRun, more = 100*time.Second, ""
	case p.client.Program.Probe != "": // probes are counted after that time
		perRun = 110 * time.Second
	}
	if p.trials > 0 { // how many there are is known only after the healthy runs
		more += ", and 2s for each trial after the first 40"
	}
	longest := time.Duration(0)
	for _, t := range p.tasks {
		if s, err := schedule.Parse(t.Scenario.Schedule); err == nil {
			longest = max(longest, s.End().Round(time.Second))
		}
	}

	least := rounds(runs) * (perRun + longest)
	if p.failingTrials == 0 {
		return fmt.Sprintf("running in real time: this takes about %v%s", least, more)
	}

	perFailure := perRun + 2*trials.RecoveryLimit // a failure has to repeat
	most := least + rounds(p.failingTrials*len(p.engines))*perFailure
	return fmt.Sprintf("running in real time: this takes about %v to %v (a failing trial waits for a recovery)%s", least, most, more)
}

// failingTrials returns how many trials of some runs fail for a program with several bugs. limit is the value of --trials.
func (c Catalogue) failingTrials(tasks []run, limit int) (n int) {
	const perSeries = 12 // three bugs, each with two faults in two instances

	for _, t := range tasks {
		s := c.scenarioOf(t.Scenario)
		switch {
		case s.Trials != nil:
			n += min(perSeries, cmp.Or(limit, perSeries))
		case s.Trial:
			n++
		}
	}

	return n
}
