// Package program runs an unmodified program or job as a manager. It runs the setup command, connects the program to its clusters,
// explains a failed start, and finds the program's lock. Begin reading at [Kind], and then startup.go.
//
// Package subprocess handles a single process and its output, and [managers.Launcher] keeps that process running.
package program

import (
	"fmt"
	"strings"

	"github.com/stormwatch/stormwatch/harness/internal/client/managers"
	"github.com/stormwatch/stormwatch/harness/internal/client/subprocess"
)

// Kind returns the [managers.Kind] for a manager that runs as a separate process.
func Kind(e subprocess.Exec) managers.Kind {
	k := managers.Kind{Exec: e, Separate: true, Supervised: true, OnWire: true}
	k.DefaultSources.Leases = managers.Traffic
	k.Create = func(g *managers.Group, m *managers.Manager) (managers.Client, error) {
		return newProgramClient(g, m), nil
	}
	if e.HasFixedClusters() {
		k.NoReload = fmt.Sprintf("the program only knows about %s, from its command; reloads need a command that names no cluster",
			strings.Join(e.Clusters(), ", "))
	}
	switch {
	case e.Command == "":
		k.Supervised, k.NoReload = false, "the program was started externally, so its clusters cannot be changed"
		k.Create = func(g *managers.Group, m *managers.Manager) (managers.Client, error) {
			return externalClient{newProgramClient(g, m)}, nil
		}
	case e.Job:
		k.Create = func(g *managers.Group, m *managers.Manager) (managers.Client, error) {
			return Job{newProgramClient(g, m)}, nil
		}
	case e.ShowsWork():
		k.DefaultSources.Claims = managers.Work
	}
	return k
}

// Replicas returns the [managers.Kind] for a program that does not connect to etcd itself, and is observed through an API server's audit
// log. wrap turns the client of an ordinary program into the client of a replica.
func Replicas(
	e subprocess.Exec, anyLock string, wrap func(*managers.Group, *subprocess.Program, managers.Client) managers.Client,
) managers.Kind {
	k := Kind(e)
	if !k.Supervised || e.Job {
		return k
	}

	k.OnWire = false
	k.DefaultSources.Claims = managers.AuditLog
	k.AnyLock = anyLock
	k.Create = func(g *managers.Group, m *managers.Manager) (managers.Client, error) {
		p := newProgramClient(g, m)
		return wrap(g, p.Program, p), nil
	}
	return k
}
