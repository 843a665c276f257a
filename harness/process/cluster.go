//go:build linux

package process

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"sync/atomic"

	"github.com/stormwatch/stormwatch/harness/internal/etcd/binaries"
	"github.com/stormwatch/stormwatch/harness/internal/etcd/engine"
	"github.com/stormwatch/stormwatch/harness/internal/etcd/members"
	"github.com/stormwatch/stormwatch/harness/internal/etcd/proxy"
	"github.com/stormwatch/stormwatch/harness/internal/inject/point"
)

// Start starts the members and blocks until all serve and agree on a leader.
func (e Engine) Start(ctx context.Context, spec engine.Spec, env engine.Env) (engine.Members, error) {
	dir, err := filepath.Abs(env.Dir) // etcd runs in a different working directory
	if err != nil {
		return nil, err
	}
	env.Dir = dir
	c := &cluster{Cluster: members.Cluster[*member]{Name: spec.Name, Env: env, Dial: proxy.Dial}, engine: e}
	c.New, c.DialInternal = c.newMember, proxy.InternalDialer(&c.Cluster, proxies)
	c.binary.Store(&e.Binary)
	if spec.Auth {
		if c.root, err = engine.NewCertificatesFor(filepath.Join(dir, "root"), spec.Name, "root"); err != nil {
			return nil, err
		}
	}
	if err := c.Bootstrap(ctx, spec); err != nil {
		return nil, errors.Join(err, c.Close())
	}
	return c, nil
}

// cluster is a running cluster. Its methods are safe for concurrent use.
type cluster struct {
	members.Cluster[*member]
	engine Engine
	// binary is the path of the etcd executable that a member runs the next time it starts.
	binary atomic.Pointer[string]
	// root holds the certificates that identify the harness as the user root. It is nil without authentication. The harness avoids a
	// password, because logging in is a write, which would hang whenever the cluster does.
	root *engine.Certificates
	// interceptErr is the reason why members' syncs cannot be intercepted, or nil if they can.
	interceptErr atomic.Pointer[error]
}

// Supports reports whether the failpoint n is available. The wal-save and apply failpoints require that fsync calls can be intercepted.
func (c *cluster) Supports(n point.Name) bool { return c.Cluster.Supports(n) && c.Lacks(n) == nil }

// Lacks returns why a failpoint is unavailable on this machine, or nil if it is available.
func (c *cluster) Lacks(n point.Name) error {
	if why := c.interceptErr.Load(); why != nil && (n == point.WALSave || n == point.Apply) {
		return *why
	}
	return nil
}

// AwaitActive blocks until a failpoint that was switched on has taken effect. Only wal-save and apply need any time for that; see
// syncHandler.awaitEffect.
func (c *cluster) AwaitActive(_ context.Context, name string, n point.Name) error {
	m, err := c.Member(name)
	if err != nil || n != point.WALSave && n != point.Apply {
		return err
	}
	r := m.current.Load()
	if r == nil {
		return fmt.Errorf("member %s: %s has not taken effect: %w", m, n, members.ErrDown)
	}
	r.syncs.awaitEffect(n)
	return nil
}

// Version resolves the version that the members are to be upgraded to. It returns an error if that version has not been built.
func (c *cluster) Version(wanted string) (string, error) {
	store, err := binaries.UserStore()
	if err != nil {
		return "", err
	}
	if wanted == engine.Next {
		return store.NextMinor(filepath.Base(*c.binary.Load()))
	}
	if !store.Has(wanted) {
		return "", fmt.Errorf("etcd %s is not built yet: stormwatch etcd build %[1]s", wanted)
	}
	return wanted, nil
}

// Upgrade makes the members that start from now on run another version.
func (c *cluster) Upgrade(version string) {
	store, _ := binaries.UserStore() // Version has already opened the store without an error
	binary := store.Path(version)
	c.binary.Store(&binary)
}

// Doors returns a function that opens a member's endpoint for a manager in a separate process; see [proxy.ManagerEndpoints].
func (c *cluster) Doors(manager int) func(member string) (url string, err error) {
	return proxy.ManagerEndpoints(&c.Cluster, manager, proxies)
}

// BalancerDoors returns a function that opens a member's endpoint for a manager's load balancer; see [proxy.BalancerEndpoints].
func (c *cluster) BalancerDoors(manager int, onBypass func()) proxy.BalancerFunc {
	return proxy.BalancerEndpoints(&c.Cluster, manager, proxies, onBypass)
}

func proxies(m *member) *proxy.Proxies { return m.proxies }
