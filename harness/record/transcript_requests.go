package record

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/stormwatch/stormwatch/harness/internal/model/delivery"
	"github.com/stormwatch/stormwatch/internal/format"
)

// Requests describes the requests that an [Event] stands for.
type Requests struct {
	Manager int
	// Entry is an entry of the manager's history. It is nil if the event says that the history is full.
	Entry *delivery.Request
}

// historyLines returns a line for each entry of the manager's history, and one for the time at which the history became full.
func (r *Record) historyLines() (l lines) {
	manager := max(r.Manager, 1)
	for cluster, log := range r.Deliveries {
		for i, q := range log.Requests {
			rank := rankRequest
			if q.At == r.ManagerClose {
				rank = rankRevoke // what Close sends must follow the line "manager closing"
			}
			if isLeasedPut := q.Writes && len(q.Leases) == 1; isLeasedPut {
				q.Method, q.Key = q.Method+" "+format.Value(q.Key)+leaseSuffix(q.Leases[0]), ""
			}
			l.add(q.At, rank, cluster, strings.Join(q.Members, ","), "→ "+r.RequestText(q))
			l[len(l)-1].Requests = Requests{manager, &log.Requests[i]}
			l[len(l)-1].order = i
		}
		if log.RequestsFullAt > 0 {
			l.add(log.RequestsFullAt, rankHistoryFull, cluster, "", "the history is full: later requests are not recorded")
			l[len(l)-1].Requests = Requests{Manager: manager}
		}
	}
	return l
}

// successes has the entries of a history that have succeeded, by their key or lease ID.
type successes map[string][]delivery.Request

// successesByCluster indexes the manager's histories, so that a transcript can leave out the lines that only repeat a request's line.
func (r *Record) successesByCluster() map[string]successes {
	all := map[string]successes{}
	for cluster, log := range r.Deliveries {
		all[cluster] = successes{}
		for _, q := range log.Requests {
			if !q.Failed && q.Done != delivery.Never {
				all[cluster][q.Key] = append(all[cluster][q.Key], q)
			}
		}
	}
	return all
}

// has reports whether an entry with the given key spans the time at, and meets a condition.
func (s successes) has(key string, at time.Duration, fits func(delivery.Request) bool) bool {
	return slices.ContainsFunc(s[key], func(q delivery.Request) bool { return q.At <= at && at <= q.Done && fits(q) })
}

// showsLeaseEvent reports whether the line of a request says all that the line of e would. For example, it does not if e is the second
// put of a transaction, because a request's line names only one key.
func (s successes) showsLeaseEvent(e delivery.LeaseEvent) bool {
	hasOnlyLease := func(q delivery.Request) bool { return slices.Equal(q.Leases, []int64{e.Lease}) }
	switch e.Action {
	case delivery.GrantLease, delivery.RevokeLease:
		return s.has(fmt.Sprintf("%x", e.Lease), e.At, hasOnlyLease)
	case delivery.PutKey, delivery.DeleteKeys:
		return s.has(e.Keys.Key, e.At, func(q delivery.Request) bool { return q.Writes && (e.Lease == 0 || hasOnlyLease(q)) })
	}
	return false
}

// showsWatch reports whether the line of a request or a series includes the opening of w, and whether one includes its end.
func (s successes) showsWatch(w Watch) (opening, closing bool) {
	for _, q := range slices.Concat(s[w.Key], s[w.Key+"*"]) {
		spans := func(at time.Duration) bool { return q.At-watchLag <= at && at <= q.Done+watchLag }
		if slices.Contains(q.Members, w.Member) {
			opening = opening || q.OpensWatch && spans(w.Opened)
			closing = closing || q.EndsWatch && spans(w.Closed)
		}
	}
	return opening, closing
}

// watchLag is how far apart the client and the member may see a watch begin or end in real time, for that to count as one event.
const watchLag = 100 * time.Millisecond
