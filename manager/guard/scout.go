package guard

import (
	"context"
	"sync"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
)

// Slack is justified only while all members are late, and a reader that stays on one member cannot see the others recover. Moving to find
// out might end on a worse member. So for each grace with slack, a scout watches each other member briefly.

// scoutRequest is the watch of a scout.
type scoutRequest struct {
	from int64
	// countsProgress means that a progress response shows a member to be in time, as it would for the reader.
	countsProgress bool
}

// scoutRequest returns the watch that shows whether a member would pass a probe. For a brief one, no member has to replay anything.
func (a *attachment) scoutRequest(p probe) scoutRequest {
	if p.brief {
		return scoutRequest{from: p.at, countsProgress: true}
	}
	return scoutRequest{from: a.position.resumeRevision() + 1}
}

// sighting is how far a member got within a grace without slack.
type sighting struct {
	member   *member
	revision int64
}

// scout watches the other members for the given time, and reports the one that got furthest.
func (a *attachment) scout(ctx context.Context, request scoutRequest, grace time.Duration) {
	ctx, cancel := context.WithTimeout(ctx, grace)
	defer cancel()

	var mu sync.Mutex
	var best sighting
	var scouts tasks
	for _, m := range a.watch.client.pool.others(a.member) {
		scouts.Go(func() {
			revision := a.lastRevision(ctx, m, request)
			mu.Lock()
			defer mu.Unlock()
			if revision > best.revision {
				best = sighting{member: m, revision: revision}
			}
		})
	}
	scouts.Wait()

	select {
	case a.sightings <- best:
	default:
	}
}

// lastRevision watches the prefix on m until ctx ends, and returns the last revision that counts; zero if there was none.
func (a *attachment) lastRevision(ctx context.Context, m *member, request scoutRequest) (revision int64) {
	w := a.watch
	c, _, err := w.client.pool.client(ctx, m, w.cfg.Options.RequestTimeout)
	if err != nil {
		return 0
	}

	key, end := keysUnder(w.prefix)
	create := &pb.WatchCreateRequest{Key: key, RangeEnd: end, StartRevision: request.from}
	s := openStream(ctx, c.client, create, w.cfg.Options.ProbeGrace)
	defer s.tasks.Wait()
	for {
		select {
		case response := <-s.responses:
			for _, event := range response.Events {
				revision = event.Kv.ModRevision
			}
			isProgress := len(response.Events) == 0 && !response.Created && !response.Canceled
			if isProgress && request.countsProgress && response.Header.GetRevision() >= request.from {
				revision = response.Header.GetRevision()
			}
		case <-ctx.Done():
			return revision
		}
	}
}

// endSlack fails if the reader is still behind a probe, and another member was ahead of it. That member is the next to be picked.
func (a *attachment) endSlack(s sighting) error {
	if err := a.drain(); err != nil || a.pending == nil || s.revision <= a.position.reached {
		return err
	}

	a.slack = 0
	a.watch.client.pool.release(s.member)
	return a.staleError()
}
