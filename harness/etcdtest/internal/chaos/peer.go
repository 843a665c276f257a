package chaos

import (
	"slices"

	"google.golang.org/grpc"
	"google.golang.org/grpc/peer"

	"github.com/stormwatch/stormwatch/harness/internal/model/delivery"
)

// This file finds out which member has served a call. gRPC reports a call's peer only once the call has a response or has ended. A stats
// handler would get the peer earlier, but it creates maps, which consume random numbers and so would change the run.

func withPeer(options []grpc.CallOption, to *peer.Peer) []grpc.CallOption {
	return append(slices.Clip(options), grpc.Peer(to))
}

// memberAt returns the name of the member at a gRPC peer. It returns "" if to is nil or unknown, or if the cluster has only one member.
func (c client) memberAt(to *peer.Peer) string {
	if to == nil || len(c.cluster.Members()) == 1 {
		return ""
	}
	address, _ := to.Addr.(delivery.MemberAddr)
	return address.Member
}

// setMember records which member has served an event. It works even after the story has ended, because the member of an unanswered call
// becomes known only when its connection closes. The caller holds r.mu.
func (r *Run) setMember(e *event, member string) {
	isRecorded := e.index < len(r.events) && r.events[e.index] == e
	if isRecorded && member != "" {
		e.member = member
		r.writeJournal(e)
	}
}

// receive receives a response, and on its first call records which member serves the stream. That cannot be done sooner, because calling
// the stream's Context before a response would keep gRPC from retrying the stream.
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
