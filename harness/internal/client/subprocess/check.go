package subprocess

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/stormwatch/stormwatch/harness/internal/etcd/cluster"
	"github.com/stormwatch/stormwatch/harness/internal/model/runstate"
)

// CheckResult is the outcome of one run of the user's check.
type CheckResult struct {
	// Failure describes how the check ended and what it printed, without secrets. It is empty if the check passed.
	Failure string
	// Unfinished means that the check timed out or was killed, and Broken that the shell could not run it. In both cases, the result does
	// not show whether the data in etcd is correct.
	Unfinished, Broken bool
}

// validateCheck returns an error if Check is blank, since it would always pass.
func (e Exec) validateCheck() error {
	if e.Check != "" && strings.TrimSpace(e.Check) == "" {
		return errors.New("--check: want a command that exits with status 0 if the state is right, such as './verify {alpha}'")
	}
	return nil
}

// CheckTimeout is how long one run of the user's check may take.
const CheckTimeout = 30 * time.Second

// Checker runs Exec.Check for one instance of a program.
type Checker struct {
	runner  commandRunner
	targets []cluster.Target
}

// NewChecker returns a checker that connects through the control targets, so that its requests are not recorded as the program's. It
// returns a [runstate.SkipError] if the check cannot work in this run. The caller must close the checker.
func (p *Program) NewChecker(control []cluster.Target) (*Checker, error) {
	p.mu.Lock()
	control = slices.DeleteFunc(slices.Clone(control), func(c cluster.Target) bool {
		return !slices.ContainsFunc(p.targets, func(own cluster.Target) bool { return own.Cluster == c.Cluster })
	})
	p.mu.Unlock()
	if why := p.Exec.unreachableReason(p.Exec.Check, control); why != "" {
		return nil, runstate.SkipError(why)
	}
	inst := p.instance
	env := slices.Clone(p.env)
	if p.Server != nil {
		inst.kubeconfig = p.Server.WorkKubeconfig
		env = append(env, "KUBECONFIG="+inst.kubeconfig) // overrides the replica's own KUBECONFIG earlier in env
	}
	e, err := p.Exec.expand(inst, control)
	if err == nil {
		e, err = p.withCheckFiles(e)
	}
	if err != nil {
		return nil, fmt.Errorf("prepare the check: %w", err)
	}
	runner := commandRunner{program: p, command: e.Check, dir: e.Dir, env: slices.Concat(env, e.variables()), timeout: CheckTimeout}
	runner.hosts = hostsOf(control)
	return &Checker{runner, control}, nil
}

// unreachableReason returns why a command cannot reach a cluster that it names, or "" if it can reach them all.
func (e Exec) unreachableReason(command string, targets []cluster.Target) string {
	for _, name := range possibleClusters(command) {
		i := slices.IndexFunc(targets, func(t cluster.Target) bool { return t.Cluster == name })
		switch {
		case !slices.Contains(e.knownClusters(), name):
		case i < 0:
			return fmt.Sprintf("it names {%s}, which the program does not use in this run", name)
		case !e.HasFixedClusters() && (targets[i].Username != "" || targets[i].TLS != nil):
			return fmt.Sprintf("%s requires credentials, and it gets only those that the program's command names", name)
		}
	}
	return ""
}

// withCheckFiles gives --check its own copies of the files in {dir} that contain endpoints, so that its requests are not attributed to the
// program. e has the check's endpoints filled in. A file that the program has modified is not copied, because the check may need to inspect
// it.
func (p *Program) withCheckFiles(e Exec) (Exec, error) {
	dir := p.instance.dir + "-check"
	var names []string
	for _, name := range slices.Sorted(maps.Keys(e.Files)) {
		now, _ := os.ReadFile(filepath.Join(p.instance.dir, name)) // a deleted file counts as modified
		if e.Files[name] != p.files[name] && string(now) == p.files[name] {
			names = append(names, name)
		}
	}
	if len(names) == 0 {
		return e, nil
	}
	redirect := func(text string) string {
		return regexp.MustCompile(regexp.QuoteMeta(p.instance.dir)+`/[\w./+-]+`).ReplaceAllStringFunc(text, func(path string) string {
			if !slices.ContainsFunc(names, func(name string) bool { return filepath.Join(p.instance.dir, name) == path }) {
				return path
			}
			return dir + strings.TrimPrefix(path, p.instance.dir)
		})
	}
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return e, err
	}
	for _, name := range names {
		if err := writeFile(dir, filepath.Clean(name), redirect(e.Files[name])); err != nil {
			return e, err
		}
	}
	for name, value := range e.Env {
		e.Env[name] = redirect(value)
	}
	e.Check = redirect(e.Check)
	return e, nil
}

// Run runs the check once.
func (c *Checker) Run(ctx context.Context) CheckResult {
	p := c.runner.program
	ctx, cancel := p.Run.UntilOver(ctx)
	defer cancel()

	defer p.setProbing(&p.inCheck, false, c.targets)
	r := c.runner.run(ctx, func() { p.setProbing(&p.inCheck, true, c.targets) })
	return CheckResult{Failure: r.failure, Unfinished: r.status < 0, Broken: r.cannotRun()}
}

// Close blocks until the checker's processes have ended.
func (c *Checker) Close() { c.runner.close() }
