package guard

import (
	"context"
	"errors"
	"net"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.uber.org/zap"
	"google.golang.org/grpc"
)

func poolOf(endpoints ...string) (*pool, []*member) {
	p := newPool(Config{Endpoints: endpoints, Options: Options{Quarantine: 30 * time.Second}}, &history{})
	return p, p.members
}

// listOf returns a MemberList response with the given members and the cluster id 1.
func listOf(members ...*pb.Member) *pb.MemberListResponse {
	return &pb.MemberListResponse{Header: &pb.ResponseHeader{ClusterId: 1}, Members: members}
}

// failingDialer makes every connection fail.
func failingDialer() []grpc.DialOption {
	return []grpc.DialOption{grpc.WithContextDialer(func(context.Context, string) (net.Conn,
		error,
	) {
		return nil, errors.New("no server")
	})}
}

func TestPickVisitsEachMemberInOrder(t *testing.T) {
	p, m := poolOf("a", "b", "c")
	tried := make(map[*member]bool)
	for _, want := range m {
		got := p.pick(tried, nil)
		require.Same(t, want, got)
		p.markFailed(got)
		tried[got] = true
	}
	require.Nil(t, p.pick(tried, nil))
	require.Same(t, m[0], p.pick(nil, nil), "of all that failed the one that failed first")
	p.markAnswered(m[2], nil)
	require.Same(t, m[2], p.pick(nil, nil))
}

func TestPickAvoidsMemberUntilQuarantineEnds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p, m := poolOf("a", "b")
		p.quarantine(m[0])
		require.Same(t, m[1], p.pick(nil, nil))
		require.Same(t, m[0], p.pick(map[*member]bool{m[1]: true}, nil), "there is no other left to try")
		time.Sleep(time.Second)
		p.quarantine(m[1])
		require.Same(t, m[0], p.pick(nil, nil), "the one that leaves quarantine first")
		time.Sleep(29 * time.Second)
		require.Same(t, m[0], p.pick(nil, nil))
		p.markFailed(m[0])
		require.Same(t, m[0], p.pick(nil, nil), "the other is still in quarantine")
		time.Sleep(time.Second)
		require.Same(t, m[1], p.pick(nil, nil))
	})
}

func TestQuarantineCoversAliases(t *testing.T) {
	p, m := poolOf("service", "a", "b")
	p.markAnswered(m[0], &pb.ResponseHeader{MemberId: 1})
	p.markAnswered(m[1], &pb.ResponseHeader{MemberId: 1})
	p.markAnswered(m[2], &pb.ResponseHeader{MemberId: 2})
	p.quarantine(m[0])
	require.Same(t, m[2], p.pick(nil, nil))
	require.Equal(t, 2, p.quarantined())
}

func TestWitnessRotatesAmongOtherMembers(t *testing.T) {
	p, m := poolOf("a", "b", "c", "also-a")
	p.markAnswered(m[0], &pb.ResponseHeader{MemberId: 1})
	p.markAnswered(m[3], &pb.ResponseHeader{MemberId: 1})
	require.Same(t, m[1], p.witness(false, m[0]))
	require.Same(t, m[2], p.witness(false, m[0]))
	require.Same(t, m[1], p.witness(false, m[0]))
	p.markFailed(m[2])
	require.Same(t, m[1], p.witness(false, m[0]), "one that failed is asked only when there is no other")
	p.markFailed(m[1])
	require.Same(t, m[2], p.witness(false, m[0]))
	p.quarantine(m[1])
	p.markFailed(m[2])
	require.Same(t, m[1], p.witness(false, m[0]), "if all failed, one in quarantine has its turn too")
	p.markFailed(m[1])
	require.Same(t, m[2], p.witness(false, m[0]))

	alone, only := poolOf("a")
	require.Same(t, only[0], alone.witness(false, only[0]))
}

func TestMergeAddsAdvertisedAndKeepsConfigured(t *testing.T) {
	p, _ := poolOf("a:1", "service:1")
	endpoints := func() (list []string) {
		for _, m := range p.members {
			list = append(list, m.endpoint)
		}
		return list
	}
	p.merge(listOf(
		&pb.Member{ID: 3, Name: "c", ClientURLs: []string{"http://c:1"}},
		&pb.Member{ID: 1, Name: "a", ClientURLs: []string{"http://a:1"}},
		&pb.Member{ID: 2, Name: "b", ClientURLs: []string{"http://b:1"}},
		&pb.Member{ID: 4, Name: "", ClientURLs: []string{"http://unstarted:1"}},
		&pb.Member{ID: 5, Name: "l", ClientURLs: []string{"http://learner:1"}, IsLearner: true},
	))
	require.Equal(t, []string{"a:1", "service:1", "http://b:1", "http://c:1"}, endpoints())
	require.Equal(t, uint64(1), p.members[0].id)
	p.merge(listOf(
		&pb.Member{ID: 2, Name: "b", ClientURLs: []string{"http://b:1"}},
		&pb.Member{Name: "a proxy", ClientURLs: []string{"http://proxy:1"}},
	))
	require.Equal(t, []string{"a:1", "service:1", "http://b:1"}, endpoints())
}

func TestRemovedMemberHasNoClient(t *testing.T) {
	o, err := Options{}.Complete()
	require.NoError(t, err)
	p := newPool(Config{Endpoints: []string{"a:1"}, Options: o, Logger: zap.NewNop(), DialOptions: failingDialer()}, &history{})
	p.merge(listOf(&pb.Member{ID: 2, Name: "b", ClientURLs: []string{"http://b:1"}}))
	left := p.members[1]
	_, _, err = p.client(t.Context(), left, time.Minute)
	require.ErrorContains(t, err, "no server")
	p.merge(listOf())
	_, _, err = p.client(t.Context(), left, time.Minute)
	require.ErrorIs(t, err, errDropped)
	p.close()
	_, _, err = p.client(t.Context(), p.members[0], time.Minute)
	require.ErrorIs(t, err, ErrClosed)
}

func TestWitnessPrefersQuarantinedOverFailed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p, m := poolOf("a", "b", "c")
		p.quarantine(m[1])
		require.Same(t, m[2], p.witness(false, m[0]))
		require.Same(t, m[2], p.witness(false, m[0]), "as long as it answers")
		p.markFailed(m[2])
		require.Same(t, m[1], p.witness(false, m[0]), "a watch on it was stale, a read through it may be answered")
		p.markFailed(m[1])
		require.Same(t, m[2], p.witness(false, m[0]), "both failed")
	})
}

// If the old cluster stays unavailable for abandonAfter, the client may switch to a new cluster that only a minority of its endpoints lead
// to. A round of checks waits for every member, so an old member without a quorum can make the round last past that deadline. The next
// round must then start at once.
func TestRoundFollowsAtOnceIfMinorityBecameDue(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		options, err := Options{}.Complete()
		require.NoError(t, err)
		h := newHistory(0, 1)
		h.watches = []*Watch{{}}
		p := newPool(Config{Endpoints: []string{"a", "b", "c"}, Options: options}, h)
		p.members[0].recordDissent(&foreignError{clusterID: 2})
		p.recordWorking(p.members[0], true)

		time.Sleep(abandonAfter - time.Second)
		began := time.Now()
		require.Equal(t, time.Second, p.untilNextRound(began))

		time.Sleep(2 * time.Second)
		require.LessOrEqual(t, p.untilNextRound(began), time.Duration(0))
		require.Equal(t, options.BackoffCap, p.untilNextRound(time.Now()), "after a round that began in time")
	})
}
