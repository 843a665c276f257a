package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/spf13/pflag"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/internal/binaries"
	"github.com/stormwatch/stormwatch/harness/process"
)

// engineChoice builds an engine name from --engine, --etcd and --etcd-binary, given in any order.
type engineChoice struct {
	value        *string
	engine, etcd string
}

// add defines the flags that choose an etcd.
func (c *engineChoice) add(f *pflag.FlagSet) {
	f.Func("etcd", "the released etcd `version` to run as processes, such as 3.5.21, built on first use; run can "+
		"compare several, such as 3.5.21,3.6.17 (Linux only)", c.setVersions)
	f.Func("etcd-binary", "run this `file` as etcd: a binary, or a script that execs one (Linux only)", c.setBinary)
}

func (c *engineChoice) choose() error {
	switch {
	case c.etcd == "":
		*c.value = c.engine
	case c.engine != "" && c.engine != processName:
		return fmt.Errorf("--engine %s runs the built-in etcd; any other etcd needs --engine %s", c.engine, processName)
	default:
		*c.value = processName + " " + c.etcd
	}
	return nil
}

func (c *engineChoice) setVersions(text string) error {
	versions, err := binaries.Parse(text)
	if err != nil {
		return err
	}
	c.etcd = strings.Join(versions, ",")
	return c.choose()
}

func (c *engineChoice) setBinary(text string) error {
	path, err := exec.LookPath(text)
	if err != nil {
		return errors.Unwrap(err)
	}
	if c.etcd, err = filepath.Abs(path); err != nil {
		return err
	}
	return c.choose()
}

// engineFlag is the flag --engine of a choice.
type engineFlag struct{ *engineChoice }

func (f engineFlag) Set(name string) error {
	f.engine = name
	return f.choose()
}

func (f engineFlag) String() string {
	if f.engineChoice == nil {
		return ""
	}
	return *f.value
}

func (engineFlag) Type() string { return "string" }

// engineWords returns the flags that select the named engine.
func engineWords(name string) []string {
	etcd, ok := strings.CutPrefix(name, processName+" ")
	switch {
	case !ok:
		return []string{"--engine", name}
	case filepath.IsAbs(etcd):
		return []string{"--engine", processName, "--etcd-binary", etcd}
	}
	return []string{"--engine", processName, "--etcd", etcd}
}

// etcdEngines makes an engine for each version of a list, or for the path of a binary.
func etcdEngines(etcd string) (list []engine) {
	each := strings.Split(etcd, ",")
	if filepath.IsAbs(etcd) {
		each = []string{etcd}
	}
	for _, one := range each {
		e := engine{
			name:   processName + " " + one,
			make:   func(*testing.T, uint64) harness.Engine { return etcdOf(one) },
			dir:    process.Engine{}.Dir,
			atOnce: runtime.GOMAXPROCS(0), // with more, etcd would miss its own timeouts
		}
		if !filepath.IsAbs(one) {
			e.prepare = func(ctx context.Context, progress io.Writer) error { return buildEtcd(ctx, one, progress) }
		}
		list = append(list, e)
	}
	return list
}

// etcdOf returns the engine for a version that was built, or for the path of a binary.
func etcdOf(etcd string) process.Engine {
	if filepath.IsAbs(etcd) {
		return process.Engine{Binary: etcd, Version: etcd}
	}
	store, _ := binaries.User() // buildEtcd has found it
	return process.Engine{Binary: store.Path(etcd), Version: etcd}
}

// buildEtcd builds a version of etcd, unless that was done before.
func buildEtcd(ctx context.Context, version string, progress io.Writer) error {
	store, err := binaries.User()
	if err != nil || store.Has(version) {
		return err
	}
	fmt.Fprintf(progress, "building etcd %s; this happens once and takes about a minute\n", version)
	began := time.Now()
	p := newStatus(progress, 0, func(int) string { return fmt.Sprintf("packages compiled in %.0fs", time.Since(began).Seconds()) })
	defer p.close()
	_, err = store.Build(ctx, version, p.skip)
	return err
}
