package guard

import (
	"context"
	"sync"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
)

// A reader gets a longer grace period (reader.slack) only while all members are late. But a reader that stays on one member cannot see the
// others recover, and switching to find out might lead to a worse member. So during each longer grace period, it opens a short trial watch,
// called a scout, on each other member.

// scoutRequest describes a short trial watch on another member, which starts at the revision from.
type scoutRequest struct {
	from int64
	// countsProgress is true if a progress response is enough to show that the member is up to date.
	countsProgress bool
}

// scoutRequest returns the trial watch that shows whether another member would pass the probe. After a single-key probe, the watch starts
// at the probe's revision, so that no member has to replay old events.
func (a *attachment) scoutRequest(p probe) scoutRequest {
	if p.brief {
		return scoutRequest{from: p.at, countsProgress: true}
	}
	return scoutRequest{from: a.position.resumeRevision() + 1}
}

// sighting is the revision that a trial watch on another member reached within the normal grace period.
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
	var scouts sync.WaitGroup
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

// lastRevision watches the prefix on m until ctx ends. It returns the revision of the last event, or of the last progress response if the
// request counts those. It returns zero if there was none.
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

// endSlack handles the result of the trial watches. If the reader is still behind a probe and another member got further, it cancels the
// extra grace, lifts that member's quarantine, and returns a StaleError so that the reader switches.
func (a *attachment) endSlack(s sighting) error {
	if err := a.drain(); err != nil || a.pending == nil || s.revision <= a.position.reached {
		return err
	}

	a.slack = 0
	a.watch.client.pool.release(s.member)
	return a.staleError()
}
