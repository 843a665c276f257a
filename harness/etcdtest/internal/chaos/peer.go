package chaos

import (
	"slices"

	"google.golang.org/grpc"
	"google.golang.org/grpc/peer"

	"github.com/stormwatch/stormwatch/harness/internal/model/delivery"
)

// gRPC reports the peer of a call once that has a response or has ended. A stats handler would get it earlier, but makes maps, which draw
// from the random sequence of a run.

func withPeer(options []grpc.CallOption, to *peer.Peer) []grpc.CallOption {
	return append(slices.Clip(options), grpc.Peer(to))
}

// memberAt returns the name of the member at a peer, which may be nil. It returns "" if there is none, or the cluster has no other.
func (c client) memberAt(to *peer.Peer) string {
	if to == nil || len(c.cluster.Members()) == 1 {
		return ""
	}
	address, _ := to.Addr.(delivery.MemberAddr)
	return address.Member
}

// setMember names the member of an event, even after the story has ended: a call without a response ends only with its connection. The
// caller holds r.mu.
func (r *Run) setMember(e *event, member string) {
	isRecorded := e.index < len(r.events) && r.events[e.index] == e
	if isRecorded && member != "" {
		e.member = member
		r.writeJournal(e)
	}
}

// receive receives a response, and notes the stream's member. An earlier call of Context would keep gRPC from retrying the stream.
func (s *stream) receive(response any) error {
	err := s.ClientStream.RecvMsg(response)
	if s.located {
		return err
	}

	s.located = true
	to, _ := peer.FromContext(s.Context())
	member := s.from.memberAt(to)
	s.run.locked(func() {
		s.member = member
		for _, m := range s.pending {
			s.run.setMember(m.event, member)
		}
	})
	return err
}
