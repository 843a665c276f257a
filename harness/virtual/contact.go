package virtual

import (
	"time"

	"go.etcd.io/etcd/client/pkg/v3/types"
	"go.etcd.io/etcd/server/v3/etcdserver/api/rafthttp"
)

// contact records since when a server has been connected to a peer. The real rafthttp sends heartbeats of its own, so that even two
// followers, which exchange no raft messages, know whether the other is up. This transport sends no such heartbeats. It treats a peer as
// connected whenever the peer's messages could reach the server.
type contact struct {
	peer  *incarnation // the incarnation of the peer that the server is in contact with, nil if none
	since time.Time
}

// contactInterval is how often contacts are updated in the background. rafthttp closes a connection that was silent for this long.
const contactInterval = rafthttp.DefaultConnReadTimeout

// watchContacts updates the contacts of all members until the cluster ends, so that a contact that broke and came back counts as new.
func (c *cluster) watchContacts() {
	ticker := time.NewTicker(contactInterval)
	defer ticker.Stop()
	for {
		select {
		case <-ticker.C:
		case <-c.ctx.Done():
			return
		}
		for _, m := range c.Members() {
			if r := m.current.Load(); r != nil {
				r.transport.updateContacts()
			}
		}
	}
}

// updateContacts updates the contact of every peer.
func (t *transport) updateContacts() {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, p := range t.peers {
		t.updateContact(p)
	}
}

// updateContact updates the contact of one peer. The caller holds t.mu.
func (t *transport) updateContact(p *peer) {
	current := t.connectedPeer(p.id)
	if current != p.peer {
		p.contact = contact{peer: current, since: time.Now()}
	}
}

// connectedPeer returns the current incarnation of a member if its messages reach this server now, else nil.
func (t *transport) connectedPeer(id types.ID) *incarnation {
	me := t.owner.member
	from := me.cluster.memberByID(id)
	if from == nil {
		return nil
	}
	for _, at := range from.pointsTo(me) {
		if me.Env.Board.Stops(at) {
			return nil
		}
	}
	return from.current.Load()
}

// ActiveSince is since when the peer has been in contact; zero if it is not now.
func (t *transport) ActiveSince(id types.ID) time.Time {
	t.mu.Lock()
	defer t.mu.Unlock()
	p := t.peer(id)
	if p == nil {
		return time.Time{}
	}
	t.updateContact(p)
	if p.peer == nil {
		return time.Time{}
	}
	return p.since
}

// ActivePeers counts the peers in contact.
func (t *transport) ActivePeers() int {
	t.mu.Lock()
	defer t.mu.Unlock()
	active := 0
	for _, p := range t.peers {
		t.updateContact(p)
		if p.peer != nil {
			active++
		}
	}
	return active
}
