package members

import (
	"context"
	"errors"
	"fmt"
	"net"
	"path/filepath"
	"sync/atomic"

	"go.etcd.io/etcd/client/pkg/v3/types"
	"go.etcd.io/etcd/server/v3/etcdserver/api/membership"

	"github.com/stormwatch/stormwatch/harness/internal/etcd/engine"
	"github.com/stormwatch/stormwatch/harness/internal/inject/link"
	"github.com/stormwatch/stormwatch/harness/internal/inject/point"
	"github.com/stormwatch/stormwatch/internal/proc"
)

// Host is the engine-specific implementation of a member. It embeds a [Member].
type Host interface {
	Base() *Member
	String() string
	// Begin starts the member with its existing data. The returned function blocks until the member serves. If its ctx ends first, it
	// returns [engine.ErrNotServing], and the member continues to start.
	Begin(ctx context.Context) (serving func(ctx context.Context) error, err error)
	// Runs reports whether the member has been started and not stopped since.
	Runs() bool
	// Kill stops the member, if it runs, without a transfer of leadership, and blocks until it has fully stopped. If a server that died
	// cannot be stopped, the error says so.
	Kill(ctx context.Context) error
	// Join prepares a member without data to join the running cluster with this ID.
	Join(cluster uint64) error
	// Close releases the resources of a stopped member.
	Close()
}

// Server is a member's etcd while it serves.
type Server struct {
	// Status returns what the server reports about itself. It does not block.
	Status func() engine.Status
	// Direct is a client of the server that bypasses all links and failpoints.
	Direct engine.Direct

	stopped atomic.Bool
}

// Stopped reports whether s's member has stopped serving, although the server itself may still be running. It is a function because a
// method would become part of a public type that embeds Server.
func Stopped(s *Server) bool { return s.stopped.Load() }

// ErrDown is returned for a member that does not run.
var ErrDown = errors.New("it is down")

// Member is what every engine knows about a member, running or not.
type Member struct {
	Env           engine.Env
	Cluster, Name string
	// Dir is the member's data directory. Address is where clients reach the member, and PeerURL is the URL that it advertises to its
	// peers.
	Dir, Address, PeerURL string
	// IP is what the host name in Address resolves to since the last start; nil if Address has no host name.
	IP atomic.Pointer[string]
	// Clients is the simulated network link that carries all client connections to the member.
	Clients *link.Link
	// Misadvertises makes the member advertise a dead client URL after its next start.
	Misadvertises atomic.Bool
	// Leaving means that the member was removed from its cluster. etcd then shuts itself down.
	Leaving atomic.Bool
	// Serving is the server while it is ready, else nil. It may be read at any time, by any goroutine.
	Serving atomic.Pointer[Server]

	// id is the member's id in its cluster. It changes when the member is wiped or restored.
	id atomic.Uint64
}

// Init sets all fields but the addresses.
func (m *Member) Init(env engine.Env, cluster, name string) {
	m.Env, m.Cluster, m.Name, m.Dir = env, cluster, name, filepath.Join(env.Dir, name)
	m.Clients = link.ToClients(env.Board, cluster, name)
}

// Base returns m itself. It gives access to the Member that a [Host] embeds.
func (m *Member) Base() *Member { return m }

func (m *Member) String() string { return m.Cluster + "/" + m.Name }

// HasAddress reports whether clients reach the member at an address now: at Address, or at its IP and the same port.
func (m *Member) HasAddress(address string) bool {
	if ip := m.IP.Load(); ip != nil {
		if _, port, err := net.SplitHostPort(m.Address); err == nil && net.JoinHostPort(*ip, port) == address {
			return true
		}
	}
	return m.Address == address
}

// ID returns the member's id in its cluster.
func (m *Member) ID() types.ID { return types.ID(m.id.Load()) }

// Point returns the full path of one of the member's failpoints.
func (m *Member) Point(n point.Name) point.Path { return m.Env.Board.Path(m.Cluster, m.Name, n) }

// setInitialID gives the member the id of a founding member, which etcd derives from the peer URL and the token of the cluster.
func (m *Member) setInitialID() error {
	urls, err := types.NewURLs([]string{m.PeerURL})
	if err != nil {
		return fmt.Errorf("peer URL of member %s: %w", m, err)
	}
	m.id.Store(uint64(membership.NewMember(m.Name, urls, m.Cluster, nil).ID))
	return nil
}

// StopServing marks the member as down, and its server as [Stopped].
func (m *Member) StopServing() {
	if s := m.Serving.Swap(nil); s != nil {
		s.stopped.Store(true)
	}
}

// AdvertisedAddress returns the client address that a member on a real socket advertises when it starts.
func (m *Member) AdvertisedAddress() (string, error) {
	if m.Misadvertises.Load() {
		return proc.RefusingAddress()
	}
	return m.Address, nil
}
