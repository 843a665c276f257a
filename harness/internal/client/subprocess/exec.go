package subprocess

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/stormwatch/stormwatch/harness/internal/client/haproxy"
	"github.com/stormwatch/stormwatch/internal/redact"
)

// Exec holds the user's settings that are needed to run a program. Its exported fields are documented on harness.Exec.
type Exec struct {
	Command, Dir, View, Ask string
	Probe, Leads, Works     string
	Setup, Check            string
	Env, Files              map[string]string
	Ready, End              time.Duration
	Restart                 bool
	Job                     bool
	HAProxy                 bool
	Kubernetes              bool
	APIServer, CRDs         string
	AnyReplica              []string

	clusters []string // the names of the run's clusters; nil outside a run
}

// WithClusters returns a copy of e for a run that has these clusters.
func (e Exec) WithClusters(clusters ...string) Exec {
	e.clusters = clusters
	return e
}

// commands lists the fields that hold a command or a URL. The first starts the program, and the others prepare or query it.
func (e *Exec) commands() []*string {
	return []*string{&e.Command, &e.View, &e.Ask, &e.Probe, &e.Leads, &e.Check, &e.Setup}
}

// startTexts returns the command, the values of the environment variables, and the contents of the files that the program starts with.
func (e Exec) startTexts() []string {
	texts := []string{e.Command}
	for _, m := range []map[string]string{e.Env, e.Files} {
		for _, name := range slices.Sorted(maps.Keys(m)) {
			texts = append(texts, m[name])
		}
	}
	return texts
}

// texts returns all texts in which placeholders work.
func (e Exec) texts() []string {
	texts := e.startTexts()
	for _, text := range e.commands()[1:] {
		texts = append(texts, *text)
	}
	return texts
}

// variables returns Env in the form of os.Environ.
func (e Exec) variables() (all []string) {
	for _, name := range slices.Sorted(maps.Keys(e.Env)) {
		all = append(all, name+"="+e.Env[name])
	}
	return all
}

// Validate returns an error for a blank command, a variable or a file that cannot be created, or a placeholder that cannot be filled in.
func (e Exec) Validate() error {
	for _, name := range slices.Sorted(maps.Keys(e.Env)) {
		if name == "" || strings.ContainsAny(name, "=\x00") {
			return fmt.Errorf("env %q: want the name of a variable, such as LOG_LEVEL", redact.Hide(name))
		}
		if strings.Contains(e.Env[name], "\x00") {
			return fmt.Errorf("env %q: a value cannot contain a zero byte", name)
		}
	}
	if e.Probe != "" && strings.TrimSpace(e.Probe) == "" {
		return errors.New("--probe: want a command that exits with status 0 if the program answers")
	}
	if err := checkFiles(e.Files); err != nil {
		return err
	}
	if e.Job {
		if err := e.validateJob(); err != nil {
			return err
		}
	}
	return cmp.Or(e.validateCheck(), e.checkWork(), e.checkCredentials(), e.checkHAProxy())
}

// checkHAProxy returns an error if the program is to run behind HAProxy, and cannot.
func (e Exec) checkHAProxy() error {
	switch {
	case !e.HAProxy:
		return nil
	case e.Kubernetes:
		return errors.New("--haproxy does not work with --kubernetes: a controller talks to its API server, not to etcd")
	case e.Command == "":
		return errors.New("--haproxy needs the command that starts the program")
	}
	_, err := haproxy.Find()
	return err
}

// Secrets returns the secrets that the user typed into the description, and those in the environment.
func (e Exec) Secrets() redact.Secrets {
	var texts []string
	for _, text := range e.commands() {
		texts = append(texts, *text)
	}
	env := append(os.Environ(), e.variables()...) // the program inherits the harness's environment
	return redact.SecretsOf(texts...).Union(redact.SecretsOfSettings(env, e.Files))
}
