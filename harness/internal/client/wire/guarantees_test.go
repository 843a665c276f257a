package wire

import (
	"testing"

	"github.com/stretchr/testify/require"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
)

// event returns a watch event for a put of key at the given revision.
func event(key string, revision int64) *mvccpb.Event {
	return &mvccpb.Event{Kv: &mvccpb.KeyValue{Key: []byte(key), ModRevision: revision}}
}

func events(all ...*mvccpb.Event) *pb.WatchResponse { return &pb.WatchResponse{Events: all} }

func progress(revision int64) *pb.WatchResponse {
	return &pb.WatchResponse{Header: &pb.ResponseHeader{Revision: revision}}
}

// newTestWatch returns a watch on the prefix /k that starts at the revision start, and is created when etcd is at revision 20. The
// functions in change may modify its request.
func newTestWatch(w *Wire, start int64, change ...func(*pb.WatchCreateRequest)) *watch {
	request := &pb.WatchCreateRequest{Key: []byte("/k"), RangeEnd: []byte("/l"), StartRevision: start}
	for _, c := range change {
		c(request)
	}
	return w.newWatch(request, &pb.WatchResponse{Header: &pb.ResponseHeader{Revision: 20}}, 0)
}

// checkAll returns the violations of etcd's guarantees in the responses of a watch.
func checkAll(w *watch, all ...*pb.WatchResponse) (broken []string) {
	for _, r := range all {
		broken = append(broken, w.check(r)...)
	}
	return broken
}

func TestWatchGuaranteeViolations(t *testing.T) {
	fragments := func(r *pb.WatchCreateRequest) { r.Fragment = true }
	for _, test := range []struct {
		name   string
		watch  *watch
		all    []*pb.WatchResponse
		broken []string
	}{
		{
			name:  "accepts ordered events in batches mixed with progress notifications",
			watch: newTestWatch(&Wire{}, 5),
			all: []*pb.WatchResponse{
				events(event("a", 5), event("b", 5), event("a", 7)), progress(9), events(event("a", 10)), progress(10),
				events(event("b", 11)),
			},
		},
		{
			name:  "accepts an event that is older than the header of an earlier response with events",
			watch: newTestWatch(&Wire{}, 5),
			all: []*pb.WatchResponse{
				{Header: &pb.ResponseHeader{Revision: 30}, Events: []*mvccpb.Event{event("a", 7)}},
				events(event("a", 8)),
			},
		},
		{
			name:  "accepts the next revision on a watch without a start revision",
			watch: newTestWatch(&Wire{}, 0),
			all:   []*pb.WatchResponse{events(event("a", 21))},
		},
		{
			name:  "reports an event from before the creation of a watch without a start revision",
			watch: newTestWatch(&Wire{}, 0), all: []*pb.WatchResponse{events(event("a", 20))},
			broken: []string{"an event of revision 20 came, from before the start revision 21"},
		},
		{
			name:  "reports an event from before the start revision",
			watch: newTestWatch(&Wire{}, 5), all: []*pb.WatchResponse{events(event("a", 4))},
			broken: []string{"an event of revision 4 came, from before the start revision 5"},
		},
		{
			name:  "reports an older event in a later response",
			watch: newTestWatch(&Wire{}, 5), all: []*pb.WatchResponse{events(event("a", 7)), events(event("b", 6))},
			broken: []string{"an event of revision 6 came after one of revision 7"},
		},
		{
			name:   "reports events that are out of order within one response",
			watch:  newTestWatch(&Wire{}, 5),
			all:    []*pb.WatchResponse{events(event("a", 7), event("b", 6))},
			broken: []string{"an event of revision 6 came after one of revision 7"},
		},
		{
			name:  "reports an event that is repeated in a later response",
			watch: newTestWatch(&Wire{}, 5), all: []*pb.WatchResponse{events(event("a", 7)), events(event("a", 7))},
			broken: []string{"the event of key a at revision 7 came twice"},
		},
		{
			name:  "reports an event that is repeated within one response",
			watch: newTestWatch(&Wire{}, 5), all: []*pb.WatchResponse{events(event("a", 7), event("a", 7))},
			broken: []string{"the event of key a at revision 7 came twice"},
		},
		{
			name:  "reports a transaction whose events are split over two responses",
			watch: newTestWatch(&Wire{}, 5),
			all:   []*pb.WatchResponse{events(event("a", 7)), events(event("b", 7), event("c", 7))},
			broken: []string{
				"the events of revision 7 came in more than one response",
				"the events of revision 7 came in more than one response",
			},
		},
		{
			name:  "accepts a transaction split over two responses when the client allows fragments",
			watch: newTestWatch(&Wire{}, 5, fragments),
			all:   []*pb.WatchResponse{events(event("a", 7)), events(event("b", 7))},
		},
		{
			name:   "reports an event that follows a progress notification for its revision",
			watch:  newTestWatch(&Wire{}, 5),
			all:    []*pb.WatchResponse{events(event("a", 6)), progress(8), events(event("a", 8))},
			broken: []string{"an event of revision 8 came after progress of revision 8 was announced"},
		},
	} {
		t.Run(test.name, func(t *testing.T) {
			require.Equal(t, test.broken, checkAll(test.watch, test.all...))
		})
	}
}

func TestMissedEventFoundAcrossWatches(t *testing.T) {
	for _, test := range []struct {
		name          string
		first, second []*pb.WatchResponse
		start         int64 // the start revision of the second watch
		change        []func(*pb.WatchCreateRequest)
		broken        []string
	}{
		{
			name: "accepts two watches that deliver the same events", start: 5,
			first:  []*pb.WatchResponse{events(event("a", 5), event("a", 7))},
			second: []*pb.WatchResponse{events(event("a", 5)), progress(6), events(event("a", 7))},
		},
		{
			name: "accepts a second watch that starts after the last event of the first", start: 8,
			first: []*pb.WatchResponse{events(event("a", 5), event("a", 7))}, second: []*pb.WatchResponse{events(event("a", 9))},
		},
		{
			name: "reports an event that the first watch delivered and the second skips", start: 5,
			first:  []*pb.WatchResponse{events(event("a", 5), event("a", 7), event("a", 9))},
			second: []*pb.WatchResponse{events(event("a", 5), event("a", 9))},
			broken: []string{"the event of revision 7 never came on a watch that should have delivered it"},
		},
		{
			name: "reports an event that the second watch delivers and the first skipped", start: 5,
			first:  []*pb.WatchResponse{events(event("a", 5), event("a", 9))},
			second: []*pb.WatchResponse{events(event("a", 5), event("a", 7), event("a", 9))},
			broken: []string{"the event of revision 7 never came on a watch that should have delivered it"},
		},
		{
			name: "reports an event that the first watch skipped with a progress notification", start: 5,
			first: []*pb.WatchResponse{progress(7)}, second: []*pb.WatchResponse{events(event("a", 7))},
			broken: []string{"the event of revision 7 never came on a watch that should have delivered it"},
		},
		{
			name: "reports an event that the second watch skips with a progress notification", start: 5,
			first: []*pb.WatchResponse{events(event("a", 7))}, second: []*pb.WatchResponse{progress(7)},
			broken: []string{"the event of revision 7 never came on a watch that should have delivered it"},
		},
		{
			name: "accepts an event at a revision that the first watch has not reached", start: 5,
			first:  []*pb.WatchResponse{events(event("a", 5)), progress(6)},
			second: []*pb.WatchResponse{events(event("a", 5), event("a", 7))},
		},
		{
			name: "accepts an event from before the start revision of the first watch", start: 3,
			first: []*pb.WatchResponse{events(event("a", 5))}, second: []*pb.WatchResponse{events(event("a", 4), event("a", 5))},
		},
		{
			name: "accepts different events on watches of different key ranges", start: 5,
			change: []func(*pb.WatchCreateRequest){func(r *pb.WatchCreateRequest) { r.RangeEnd = nil }},
			first:  []*pb.WatchResponse{events(event("a", 5), event("a", 7), event("a", 9))},
			second: []*pb.WatchResponse{events(event("/k", 9))},
		},
		{
			name: "accepts missing events on a watch that has a filter", start: 5,
			change: []func(*pb.WatchCreateRequest){func(r *pb.WatchCreateRequest) {
				r.Filters = []pb.WatchCreateRequest_FilterType{pb.WatchCreateRequest_NOPUT}
			}},
			first:  []*pb.WatchResponse{events(event("a", 5), event("a", 7), event("a", 9))},
			second: []*pb.WatchResponse{events(event("a", 9))},
		},
	} {
		t.Run(test.name, func(t *testing.T) {
			w := &Wire{}
			require.Empty(t, checkAll(newTestWatch(w, 5), test.first...))
			require.Equal(t, test.broken, checkAll(newTestWatch(w, test.start, test.change...), test.second...))
		})
	}
}

func TestCoverageMergesAdjacentSpans(t *testing.T) {
	var c coverage
	c.cover(5, 7)
	c.cover(10, 12)
	c.cover(20, 21)
	require.Equal(t, [][2]int64{{5, 7}, {10, 12}, {20, 21}}, c.covered)
	c.cover(7, 8)
	require.Equal(t, [][2]int64{{5, 8}, {10, 12}, {20, 21}}, c.covered)
	c.cover(4, 10)
	require.Equal(t, [][2]int64{{4, 12}, {20, 21}}, c.covered)
	c.cover(1, 2)
	c.cover(30, 31)
	require.Equal(t, [][2]int64{{1, 2}, {4, 12}, {20, 21}, {30, 31}}, c.covered)
	for revision, covered := range map[int64]bool{1: false, 2: true, 4: false, 5: true, 12: true, 13: false} {
		require.Equal(t, covered, c.covers(revision), revision)
	}
}
