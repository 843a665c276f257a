package failover

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
)

func headerAt(revision int64) *pb.ResponseHeader {
	return &pb.ResponseHeader{ClusterId: 7, RaftTerm: 3, Revision: revision}
}

// step records one request or response of a watch stream in a watchSet. The watch in these tests has the id 0.
type step func(*watchSet)

func create(from int64) step {
	request := &pb.WatchRequest_CreateRequest{CreateRequest: &pb.WatchCreateRequest{StartRevision: from}}
	return func(s *watchSet) { s.send(&pb.WatchRequest{RequestUnion: request}) }
}

func respond(r *pb.WatchResponse) step { return func(s *watchSet) { s.receive(r) } }

func confirm(revision int64) step {
	return respond(&pb.WatchResponse{Header: headerAt(revision), Created: true})
}

func answer(revision int64) step {
	return respond(&pb.WatchResponse{Header: headerAt(revision), WatchId: allWatches})
}

func event(revision int64, fragment bool) step {
	events := []*mvccpb.Event{{Kv: &mvccpb.KeyValue{ModRevision: revision}}}
	return respond(&pb.WatchResponse{Header: headerAt(90), Events: events, Fragment: fragment})
}

// ownRequest records a progress request that package failover sends for itself. Unlike watchSet.ownRequest, it does so even if no watch is
// confirmed yet, as would happen on a stream that has a second watch.
func ownRequest(s *watchSet) {
	s.requests++
	s.hasOwnRequests = true
}

func callersRequest(s *watchSet) {
	s.send(&pb.WatchRequest{RequestUnion: &pb.WatchRequest_ProgressRequest{}})
}

func cancelWatch(s *watchSet) {
	s.send(&pb.WatchRequest{RequestUnion: &pb.WatchRequest_CancelRequest{CancelRequest: &pb.WatchCancelRequest{}}})
}

func setAfter(steps ...step) *watchSet {
	s := newWatchSet()
	for _, step := range steps {
		step(s)
	}
	return s
}

func TestBookmarkOnlyWhereNeededAndSafe(t *testing.T) {
	const resumes, skips, waits = "resumes", "skips", "waits"
	compacted := history{start: 40, header: headerAt(90)}
	refusal := respond(&pb.WatchResponse{WatchId: allWatches, Created: true, Canceled: true})

	for name, c := range map[string]struct {
		steps []step
		want  string
	}{
		"a watch without events gets a bookmark if its progress is past the compaction": {
			[]step{confirm(8), ownRequest, answer(60)}, skips,
		},
		"a watch gets a bookmark if its progress is exactly at the compaction": {
			[]step{confirm(8), ownRequest, answer(40)}, skips,
		},
		"a watch gets a bookmark if its last event is compacted but came with a recent header": {
			[]step{confirm(8), event(20, false), ownRequest, answer(60)}, skips,
		},
		"a watch gets a bookmark if an idle cluster is still at the compacted revision": {
			[]step{confirm(40), ownRequest, answer(40)}, skips,
		},
		"a watch gets a bookmark from an earlier progress request if the answer is newer than the watch": {
			[]step{ownRequest, confirm(8), answer(60)}, skips,
		},
		"a compacted watch cannot move while its progress request is unanswered": {
			[]step{confirm(8), ownRequest}, waits,
		},
		"a watch cannot move if its progress is one revision before the compaction": {
			[]step{confirm(8), ownRequest, answer(39)}, waits,
		},
		"a compacted watch cannot move if the only progress response came before etcd confirmed the watch": {
			[]step{ownRequest, answer(60), confirm(50)}, waits,
		},
		"a compacted watch cannot move if the only progress response may be older than the watch": {
			[]step{ownRequest, confirm(60), answer(60)}, waits,
		},
		"a compacted watch cannot move between two fragments of a response": {
			[]step{confirm(8), ownRequest, answer(60), event(70, true)}, waits,
		},
		"a watch needs no bookmark once the last fragment of a recent event has arrived": {
			[]step{confirm(8), event(70, true), event(70, false)}, resumes,
		},
		"a watch needs no bookmark if its last event is one revision before the compaction": {
			[]step{confirm(8), event(39, false), ownRequest, answer(40)}, resumes,
		},
		"a watch needs no bookmark after a recent periodic progress notification": {
			[]step{confirm(8), respond(&pb.WatchResponse{Header: headerAt(60)})}, resumes,
		},
		"a watch needs no bookmark after the application's own progress request is answered": {
			[]step{confirm(8), ownRequest, callersRequest, answer(60)}, resumes,
		},
		"a watch that the application canceled needs no bookmark": {
			[]step{confirm(8), ownRequest, answer(60), cancelWatch}, resumes,
		},
		"a watch that etcd canceled needs no bookmark": {
			[]step{confirm(8), respond(&pb.WatchResponse{Canceled: true})}, resumes,
		},
		"a watch without a start revision needs no bookmark if etcd confirmed it at the compaction": {
			[]step{create(0), refusal, confirm(40)}, resumes,
		},
		"a watch without a start revision cannot move if etcd confirmed it before the compaction": {
			[]step{create(0), refusal, confirm(39)}, waits,
		},
	} {
		t.Run(name, func(t *testing.T) {
			s := setAfter(append([]step{create(5)}, c.steps...)...)
			require.Equal(t, c.want != waits, s.survives(compacted))

			bookmarks := s.bookmarks(compacted)
			if c.want != skips {
				require.Empty(t, bookmarks)
				return
			}
			require.Len(t, bookmarks, 1)
			require.Equal(t, s.watches[0].progress.Revision-1, bookmarks[0].Header.Revision)
		})
	}
}

func TestWatchResumesAtLastProgress(t *testing.T) {
	for name, c := range map[string]struct {
		start, progress int64
		want            []int64
	}{
		"gets no bookmark if there is no progress since the watch began":                         {5, 8, nil},
		"resumes at the last progress one revision after the watch began":                        {5, 9, []int64{8}},
		"resumes at the last progress many revisions after the watch began":                      {5, 1900, []int64{1899}},
		"resumes at the last progress if the compaction is before that revision":                 {500, 510, []int64{509}},
		"resumes at the last progress if the compaction is exactly at that revision":             {500, 500, []int64{499}},
		"gets no bookmark if the new member was restored to a revision before the last progress": {5, 3000, nil},
	} {
		s := setAfter(create(0), confirm(8), ownRequest, answer(c.progress))
		var got []int64
		for _, bookmark := range s.bookmarks(history{c.start, headerAt(2000)}) {
			got = append(got, bookmark.Header.Revision)
		}
		require.Equal(t, c.want, got, name)
	}
}

func TestCallerGetsNoAnswerFromBeforeWatch(t *testing.T) {
	for name, c := range map[string]struct {
		steps []step
		want  action
	}{
		"drops a progress response that may be older than a watch from a past revision": {
			[]step{ownRequest, create(5), confirm(60)}, dropAndRepeat,
		},
		"drops a progress response that may be older than a watch from a future revision": {
			[]step{ownRequest, create(70), confirm(60)}, dropAndRepeat,
		},
		"delivers a progress response if the watch has no start revision": {
			[]step{ownRequest, create(0), confirm(60)}, deliver,
		},
		"delivers a progress response that follows an event of the watch": {
			[]step{ownRequest, create(5), confirm(60), event(20, false)}, deliver,
		},
		"delivers a progress response whose revision is later than the creation of the watch": {
			[]step{ownRequest, create(5), confirm(59)}, deliver,
		},
		"delivers a progress response once the request from before the watch has been answered": {
			[]step{ownRequest, create(5), confirm(60), answer(60)}, deliver,
		},
		"delivers a progress response if only the application has requested progress": {
			[]step{callersRequest, create(5), confirm(60)}, deliver,
		},
	} {
		s := setAfter(append(c.steps, callersRequest)...)
		require.Equal(t, c.want, s.receiveProgress(headerAt(60)), name)
	}
}

func TestRequestIsRepeatedOnlySoOften(t *testing.T) {
	s := setAfter(slices.Repeat([]step{ownRequest}, 500)...)
	for _, step := range []step{create(5), confirm(60), callersRequest} {
		step(s)
	}

	repeats := 0
	for s.receiveProgress(headerAt(60)) == dropAndRepeat {
		ownRequest(s)
		repeats++
	}
	require.Equal(t, maxPendingAnswers, repeats)
}

func TestNoBookmarkIntoAnotherHistory(t *testing.T) {
	s := setAfter(create(5), confirm(8), ownRequest, answer(60))
	for name, h := range map[string]history{
		"no bookmark if nothing is known about the new member":                unknownHistory,
		"no bookmark if the new member's response has no header":              {start: 40},
		"no bookmark if the new member's revision is below the last progress": {40, headerAt(59)},
		"no bookmark if the new member has a lower raft term": {
			40, &pb.ResponseHeader{ClusterId: 7, RaftTerm: 2, Revision: 90},
		},
		"no bookmark if the new member has another cluster id": {
			40, &pb.ResponseHeader{ClusterId: 8, RaftTerm: 3, Revision: 90},
		},
	} {
		require.False(t, s.survives(h), name)
		require.Empty(t, s.bookmarks(h), name)
	}
}

func TestCallerGetsAnswersThatMayBeItsOwn(t *testing.T) {
	delivered := func(s *watchSet) (count int) {
		for range 1000 {
			ownRequest(s)
			if s.receiveProgress(headerAt(9)) == deliver {
				count++
			}
		}
		return count
	}
	require.Zero(t, delivered(setAfter(ownRequest)))
	require.Equal(t, 1, delivered(setAfter(ownRequest, answer(9), callersRequest)))
	require.Equal(t, 3, delivered(setAfter(callersRequest, ownRequest, callersRequest)))

	silent := newWatchSet()
	for range 500 {
		ownRequest(silent)
	}
	callersRequest(silent)
	require.Equal(t, maxPendingAnswers, delivered(silent), "after etcd has dropped many requests")
}

func TestOldVersionsHaveNoTrueProgress(t *testing.T) {
	for _, version := range []string{"3.4.37", "3.5.9", "3.5.12", "4", ""} {
		require.False(t, hasTrueProgress(version), version)
	}
	for _, version := range []string{"3.5.13", "3.6.0-rc.1", "3.10.0", "4.0.0"} {
		require.True(t, hasTrueProgress(version), version)
	}
}
