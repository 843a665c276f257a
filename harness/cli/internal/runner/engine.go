package runner

import (
	"cmp"
	"fmt"
	"path/filepath"
	"runtime"
	"strings"
	"testing"

	"go.etcd.io/etcd/api/v3/version"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/embedded"
	"github.com/stormwatch/stormwatch/harness/internal/etcd/binaries"
	"github.com/stormwatch/stormwatch/harness/process"
	"github.com/stormwatch/stormwatch/harness/virtual"
)

// EngineKind selects how etcd members run: in virtual time, embedded in the process in real time, or as separate processes.
type EngineKind string

// The kinds of engines, as --engine names them.
const (
	Virtual  EngineKind = "virtual"
	Embedded EngineKind = "embedded"
	Process  EngineKind = "process"
)

// AllEngines is the value of --engine that selects the virtual and the embedded engine, which need no etcd binary. bothEngines is an older
// name for it.
const (
	AllEngines  = "all"
	bothEngines = "both"
)

// Engine selects the engine of a run.
type Engine struct {
	Kind EngineKind
	// Version is a released version of etcd, and Binary is the absolute path of an etcd binary. A [Process] engine sets exactly one of
	// them, and other engines set neither.
	Version, Binary string `json:",omitempty"`
	// APIServers is set if each run also starts Kubernetes API servers.
	APIServers bool `json:",omitempty"`
}

// ParseEngines parses the text of [Engine.String], such as "process 3.5.21". It also accepts [AllEngines], a list such as
// "process 3.5.21,3.6.17", and "process" alone for the built-in version.
func ParseEngines(text string) ([]Engine, error) {
	kind, etcd, _ := strings.Cut(text, " ")
	etcd = cmp.Or(strings.TrimSpace(etcd), version.Version)
	switch {
	case text == AllEngines, text == bothEngines:
		return []Engine{{Kind: Virtual}, {Kind: Embedded}}, nil
	case text == string(Virtual), text == string(Embedded):
		return []Engine{{Kind: EngineKind(text)}}, nil
	case kind != string(Process):
		return nil, fmt.Errorf("no engine is called %q; there are %s, %s, %s and %s", text, Virtual, Embedded, Process, AllEngines)
	case filepath.IsAbs(etcd):
		return []Engine{{Kind: Process, Binary: etcd}}, nil
	}
	return ReleasedEngines(strings.Split(etcd, ",")), nil
}

// ReleasedEngines returns a process engine for each version of etcd.
func ReleasedEngines(versions []string) (list []Engine) {
	for _, v := range versions {
		list = append(list, Engine{Kind: Process, Version: v})
	}
	return list
}

// String returns the engine as results and soak.json name it.
func (e Engine) String() string {
	if e.Kind == Process {
		return string(e.Kind) + " " + cmp.Or(e.Binary, e.Version)
	}
	return string(e.Kind)
}

// Args returns the flags that select the engine.
func (e Engine) Args() []string {
	args := []string{"--engine", string(e.Kind)}
	switch {
	case e.Binary != "":
		return append(args, "--etcd-binary", e.Binary)
	case e.Version != "":
		return append(args, "--etcd", e.Version)
	}
	return args
}

// embeddedRunsPerCPU is the number of runs on the embedded engine that one processor can sustain without missing timeouts. A run with
// Kubernetes API servers counts as two.
const embeddedRunsPerCPU = 3

// Parallelism returns the number of parallel runs: one per processor if a run keeps a processor busy, more if it mostly waits. It follows
// GOMAXPROCS, because runtime.NumCPU ignores a container's CPU limit.
func (e Engine) Parallelism() int {
	switch {
	case e.Kind == Embedded && e.APIServers:
		return (embeddedRunsPerCPU*runtime.GOMAXPROCS(0) + 1) / 2
	case e.Kind == Embedded:
		return embeddedRunsPerCPU * runtime.GOMAXPROCS(0)
	}
	return runtime.GOMAXPROCS(0)
}

// Etcd returns the process engine for e, whose Kind must be [Process]. If e names a released version, that version must already be built.
func (e Engine) Etcd() process.Engine {
	if e.Binary != "" {
		return process.Engine{Binary: e.Binary, Version: e.Binary}
	}
	store, _ := binaries.UserStore() // cannot fail, since building the version has used the store
	return process.Engine{Binary: store.Path(e.Version), Version: e.Version}
}

// create creates the engine for one run, in the child process.
func (e Engine) create(t *testing.T, seed uint64) harness.Engine {
	switch e.Kind {
	case Virtual:
		return virtual.New(t, seed)
	case Embedded:
		return embedded.Engine{}
	}
	return e.Etcd()
}

// dir returns the directory in which the engine prefers to keep its data. Empty: the directory for temporary files.
func (e Engine) dir() string {
	switch e.Kind {
	case Virtual:
		return (*virtual.Engine)(nil).Dir()
	case Embedded:
		return embedded.Engine{}.Dir()
	}
	return process.Engine{}.Dir()
}
