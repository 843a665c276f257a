package subprocess

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/stormwatch/stormwatch/harness/internal/etcd/cluster"
)

// validateJob returns an error if a job has a setting that only a service can have.
func (e Exec) validateJob() error {
	if e.Command == "" {
		return errors.New("--job needs the command that starts the program")
	}

	for _, setting := range []struct {
		flag  string
		given bool
	}{
		{"probe", e.Probe != ""},
		{"leads", e.Leads != ""},
		{"works", e.Works != ""},
		{"view", e.View != ""},
		{"ask", e.Ask != ""},
		{"restart", e.Restart && !e.Kubernetes}, // --kubernetes implies --restart, and is reported next
		{"kubernetes", e.Kubernetes},
	} {
		if setting.given {
			return ServiceFlagError(setting.flag)
		}
	}
	return nil
}

// ServiceFlagError returns the error for a flag that makes no sense for a job.
func ServiceFlagError(flag string) error {
	return fmt.Errorf("--%s is for a program that keeps running: give a job its data with --keys or --setup, and judge it with --check",
		flag)
}

// PrepareCheck creates the folder and files that Launch would create, so that the user's check can run without a launch.
func (p *Program) PrepareCheck(targets []cluster.Target) error {
	p.secrets = p.Secrets()
	_, err := p.prepare(targets)
	return err
}

// LastLines returns the last n lines that the latest process has printed, without blank ones and without secrets.
func (p *Program) LastLines(n int) []string {
	p.mu.Lock()
	defer p.mu.Unlock()

	lines := slices.DeleteFunc(p.printedLines(), func(line string) bool { return strings.TrimSpace(line) == "" })
	return lines[max(len(lines)-n, 0):]
}
