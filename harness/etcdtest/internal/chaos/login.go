package chaos

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/peer"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/fault"
	"github.com/stormwatch/stormwatch/harness/internal/model/delivery"
	"github.com/stormwatch/stormwatch/internal/goroutine"
)

const (
	// applyLag is how late the other members apply a login under the fault late-login. Such a lag is normal for a healthy member on a busy
	// machine.
	applyLag = 5 * time.Millisecond
	// lagTime is how long the members stay slow. It covers a login and the request that follows it.
	lagTime = 2 * applyLag
)

// passLogin sends a login, and lets a fault hit it if the test has enabled faults on logins. No fault returns an error for the login
// itself, because clientv3 also logs in at places where the test could not handle an error.
func (r *Run) passLogin(
	ctx context.Context, from client, cc *grpc.ClientConn, options []grpc.CallOption, invoke func(...grpc.CallOption) error,
) error {
	if !r.shared.Filter.wantsLogins() {
		return invoke(options...)
	}

	m := newMessage(ctx, from, isLogin, "Authenticate", delivery.Range{})
	m.event.result = "no response"
	hook := peerHook(func(to *peer.Peer) {
		member := from.memberAt(to)
		r.locked(func() { r.setMember(m.event, member) })
		if m.onRouted != nil {
			m.onRouted(member)
		}
	})
	m.send = func() error {
		if err := invoke(append(slices.Clip(options), grpc.PerRPCCredentials(hook))...); err != nil {
			r.noteResult(m.event, reason(err))
			return err
		}
		r.noteResult(m.event, "ok")
		return nil
	}

	m.unconnected = !awaitConnection(ctx, cc, options)
	return r.pass(m)
}

// applyLoginLate slows down all members except the one that receives a login, so that they do not know the new token yet. It invents no
// error: etcd itself decides whether to reject the token.
func applyLoginLate(r *Run, m *message) error {
	// Let the members apply all earlier raft entries first. If an earlier entry were late too, etcd would wait for it before checking the
	// token, and would by then know the token.
	r.awaitIdle(goroutine.CurrentBubble())

	var once sync.Once // gRPC may choose a member for the same call more than once
	m.onRouted = func(member string) {
		once.Do(func() { r.slowOthers(m.cluster, member) })
	}
	return m.send()
}

// slowOthers makes all running members but one apply their entries late, for lagTime.
func (r *Run) slowOthers(c *harness.Cluster, except string) {
	for _, member := range c.Members() {
		if member.Name() == except || !member.Status().Up {
			continue
		}
		heal, err := r.env.World.BeginFault(fault.SlowApply(member, applyLag))
		if err != nil {
			r.locked(func() { r.err = fmt.Errorf("slow down %s: %w", member, err) })
			return
		}

		end := r.disturb(false)
		r.background.Go(func() {
			defer end()
			r.sleep(lagTime)
			_ = heal() // healing only turns off a switch, so its error does not matter
		})
	}
}

// peerHook is called with the peer of a gRPC call just before the call is sent. It poses as PerRPCCredentials, because gRPC consults those
// at exactly that moment.
type peerHook func(*peer.Peer)

func (h peerHook) GetRequestMetadata(ctx context.Context, _ ...string) (map[string]string, error) {
	to, _ := peer.FromContext(ctx)
	h(to)
	return nil, nil
}

func (peerHook) RequireTransportSecurity() bool { return false }
