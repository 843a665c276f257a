package testcluster

import (
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
)

// Watch serves one watch per stream, which is all that the manager needs.
func (m *FakeMember) Watch(stream pb.Watch_WatchServer) error {
	requests := make(chan *pb.WatchRequest)
	go func() {
		defer close(requests)
		for {
			request, err := stream.Recv()
			if err != nil {
				return
			}
			select {
			case requests <- request:
			case <-stream.Context().Done():
				return
			}
		}
	}()
	first, ok := <-requests
	if !ok {
		return nil
	}
	m.Creates.Add(1)
	if m.HangCreate.Load() {
		<-stream.Context().Done()
		return nil
	}
	if err := m.maybeHang(stream.Context()); err != nil {
		return err
	}
	create := first.GetCreateRequest()
	next := create.StartRevision
	if next == 0 {
		next = m.cluster.revision.Load() + 1
	}
	if err := stream.Send(&pb.WatchResponse{Header: m.header(), Created: true}); err != nil {
		return err
	}
	for {
		events, changed := m.events(create.Key, &next)
		// No compaction is missed, because one that happens after this check closes the changed channel.
		if at := m.cluster.compacted.Load(); create.StartRevision < at {
			return stream.Send(&pb.WatchResponse{Header: m.header(), Canceled: true, CompactRevision: at})
		}
		if len(events) > 0 {
			if delay(stream.Context(), m.Lag) != nil {
				return nil
			}
			if err := stream.Send(&pb.WatchResponse{Header: m.header(), Events: events}); err != nil {
				return err
			}
			continue
		}
		select {
		case <-changed:
		case request, ok := <-requests:
			if !ok {
				return nil
			}
			// The guard's second watch is on an empty range, to detect a proxy. Reject it, as etcd does.
			if request.GetCreateRequest() != nil {
				if err := stream.Send(&pb.WatchResponse{Header: m.header(), WatchId: -1, Created: true, Canceled: true}); err != nil {
					return err
				}
				continue
			}
			m.ProgressRequests.Add(1)
			// As in etcd, a watch that begins past the store's revision gets no progress response until something is written.
			if m.DropProgress.Load() || m.applied() < create.StartRevision {
				continue
			}
			if err := stream.Send(&pb.WatchResponse{Header: m.header(), WatchId: -1}); err != nil {
				return err
			}
		}
	}
}

func (m *FakeMember) events(prefix []byte, next *int64) ([]*mvccpb.Event, <-chan struct{}) {
	c := m.cluster
	c.mu.Lock()
	defer c.mu.Unlock()
	var events []*mvccpb.Event
	applied := m.applied()
	// The first write has revision 2.
	for i := max(*next-2, 0); i < min(applied-1, int64(len(c.history))); i++ {
		if hasPrefix(prefix, string(c.history[i].Kv.Key)) {
			events = append(events, c.history[i])
		}
	}
	*next = applied + 1
	if m.Withhold.Load() {
		events = nil
	}
	return events, c.changed
}
