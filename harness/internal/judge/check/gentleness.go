package check

import (
	"fmt"
	"maps"
	"slices"
	"sort"
	"strings"
	"time"

	"github.com/stormwatch/stormwatch/harness/bound"
	"github.com/stormwatch/stormwatch/harness/internal/model/delivery"
	"github.com/stormwatch/stormwatch/harness/internal/model/disruption"
	"github.com/stormwatch/stormwatch/harness/internal/model/rule"
	"github.com/stormwatch/stormwatch/harness/record"
)

// Gentleness requires that a manager does not burden the clusters that it watches. The rules are:
//
//   - In each [bound.Bounds.Window], the manager sends a cluster no more dials, watches and other requests than [bound.Budgets] allows.
//     The budget is larger during a fault or a recovery. It is also larger until the manager is ready, because the harness may refuse
//     connections then to steer the manager to a certain member. Traffic that the harness's probes and updates cause is added.
//     So is the routine of a manager without a view; see routine.go.
//   - If a fault silences a connection on which the manager is waiting, the manager closes it within [bound.Bounds.DeadConnection], or
//     within the user's limit for that fault if that is longer.
//   - etcd never closes a connection because the manager pings it too often (GOAWAY too_many_pings).
//   - The manager does not leave a member that is merely slow, because the next member is no faster when all are busy.
//   - The manager does not keep sending requests that a healthy cluster refuses, for example because they are too large.
//
// The second and third rules are skipped on TLS connections, where the harness cannot see whether the manager is waiting.
//
// Only the manager's traffic is counted. The workload and the harness use separate connections. The retries that clientv3 makes within one
// call are not counted either, unless the manager is a separate program.
type Gentleness struct{}

// Name is "gentleness".
func (Gentleness) Name() string { return rule.Gentleness }

// judge compares the traffic with the budgets, and looks for dead connections, for connections that were pinged too often, and for members
// that were left without a reason.
func (o Gentleness) judge(m *manager) []record.Verdict {
	if len(m.Kubernetes.ObjectWatches) > 0 {
		return only(o.watchRate(m))
	}
	if len(m.Traffic) == 0 {
		return only(skipped(o, "no traffic from the manager was seen"))
	}
	var wrong []violation
	var closest window
	for _, t := range m.tenures {
		for _, most := range t.busiestWindows() {
			if most.isOverBudget() && !m.Scenario.UnknownRoutine {
				wrong = append(wrong, t.budgetViolation(most))
			}
			if most.ratio() > closest.ratio() {
				closest = most
			}
		}
		wrong = slices.Concat(wrong, t.deadConnections(), t.tooManyPings())
	}
	wrong = slices.Concat(wrong, m.needlessMoves(), m.refusedRequests())
	if len(wrong) > 0 {
		return byRule(o, m, wrong)
	}
	if closest.isOverBudget() {
		return only(record.Verdict{Check: o.Name(), Outcome: record.NotJudged, Evidence: fmt.Sprintf(
			"%d %s in %v are a flood, unless the client also sends them in a run without faults; replay the saved schedule to find out",
			closest.sent, closest.kind.name, m.Bounds().Window())})
	}
	if closest.allowed == 0 {
		return only(skipped(o, "the manager never had a cluster long enough to measure its traffic"))
	}
	return only(passed(o, "at most %d of %d %s allowed in %v (%s)", closest.sent, closest.allowed, closest.kind.name, m.Bounds().Window(),
		closest.cluster))
}

// trafficKind is a kind of traffic and its budget.
type trafficKind struct {
	delivery.Sending
	name    string
	rule    string
	allowed func(b bound.Budgets, calm bool) int
}

var trafficKinds = []trafficKind{
	{delivery.Dials, "dials", rule.TooManyDials, bound.Budgets.Dials},
	{delivery.Watches, "created watches", rule.TooManyWatches, bound.Budgets.Watches},
	{delivery.Requests, "requests", rule.TooManyRequests, bound.Budgets.Requests},
}

// A window is the traffic of one kind that the manager sent in one [bound.Bounds.Window], together with its budget.
type window struct {
	cluster       string
	kind          trafficKind
	from          int // the second of the run in which the window begins
	calm          bool
	sent, allowed int
}

func (w window) isOverBudget() bool { return w.sent > w.allowed }

func (w window) ratio() float64 { return float64(w.sent) / float64(max(1, w.allowed)) }

// busiestWindows returns, for each kind of traffic, the window in which the largest share of the budget was used.
func (t *tenure) busiestWindows() (all []window) {
	budgets, length := t.budgets(), int(t.Bounds().Window()/time.Second)
	for _, what := range trafficKinds {
		var most window
		sent := t.countsPerSecond(what)
		caused := t.causedTraffic(what, sent)
		routine := t.routine(what)
		successes := t.successesPerSecond(what)
		t.addStart(caused, successes, routine.Start)
		reloaded := 0 // how much traffic has been attributed to repetitions of the start
		for from := int(t.From / time.Second); from <= min(int(t.To/time.Second)-length, len(sent)-1); from++ {
			w := window{cluster: t.cluster, kind: what, from: from}
			last := min(from+length, len(sent)) - 1
			succeeded := 0
			for s := from; s <= last; s++ {
				w.sent += sent[s]
				w.allowed += caused[s]
				succeeded += successes[s]
			}
			if w.sent == 0 {
				continue
			}
			during := span{From: time.Duration(from) * time.Second, To: time.Duration(from+length) * time.Second}
			w.calm = t.isCalm(during) && during.From >= t.ManagerReady
			budgets.Faults, budgets.Clients, budgets.Updates = t.faultStarts(during), 1+t.targetChangeCount(during), t.updateCount(during)
			w.allowed += what.allowed(budgets, w.calm) + routine.Rate*length*budgets.Members
			if w.isOverBudget() {
				// Only successful requests can be a reload. Otherwise a large start would pay for a storm of refused ones.
				reload := min(w.sent-w.allowed, succeeded, routine.Start*t.reasonsToReload(during.To)-reloaded)
				reloaded += reload
				w.allowed += reload
				caused[last] += reload // for the next windows, which overlap this one
			}
			if w.ratio() > most.ratio() {
				most = w
			}
		}
		all = append(all, most)
	}
	return all
}

// countsPerSecond returns the counts of a kind of traffic by second.
func (t *tenure) countsPerSecond(what trafficKind) []int { return t.perSecond(t.ownTraffic(), what) }

// ownTraffic returns the manager's traffic, followed by an entry of minus one request for each retry that clientv3 made by default. The
// manager's code does not pace those retries. With three members, clientv3 repeats one failing read about 80 times a second.
func (t *tenure) ownTraffic() []delivery.Traffic {
	log := t.DeliveryLog(t.cluster)
	if log == nil {
		return t.Traffic
	}
	traffic := slices.Clip(t.Traffic)
	for _, r := range log.Retries {
		traffic = append(traffic, delivery.Traffic{Cluster: t.cluster, Second: int(r.At / time.Second), Method: r.Method, Requests: -1})
	}
	return traffic
}

func (t *tenure) perSecond(traffic []delivery.Traffic, what trafficKind) []int {
	var counts []int
	for _, sent := range traffic {
		if sent.Cluster != t.cluster {
			continue
		}
		if missing := sent.Second + 1 - len(counts); missing > 0 {
			counts = append(counts, make([]int, missing)...)
		}
		counts[sent.Second] += sent.Of(what.Sending)
	}
	return counts
}

func (t *tenure) budgets() bound.Budgets {
	c, _ := t.Cluster(t.cluster)
	keys := slices.DeleteFunc(t.watchedKeys(), func(key string) bool { return t.IsLockWatch(record.Watch{Key: key}) })
	b := bound.Budgets{
		Bounds: t.Bounds(), Members: max(1, len(c.Members)), Keys: max(1, t.Prefixes, len(keys)), Streams: max(1, t.Streams),
		Locks: len(t.LockPrefixes),
	}
	for _, key := range keys {
		b.Streams = max(b.Streams, t.allowedWatches(key))
	}
	return b
}

// isCalm reports whether the cluster has no fault and no recovery during s.
func (t *tenure) isCalm(s span) bool {
	return s.From >= t.From && !t.faults.Overlaps(s) && !t.startingOrRecovering.Overlaps(s)
}

// faultStarts counts how often within s the cluster went from healthy to faulty.
func (t *tenure) faultStarts(s span) (n int) {
	for _, f := range t.faults {
		if s.From <= f.From && f.From < s.To {
			n++
		}
	}
	return n
}

// updateCount returns how many updates may have reached the manager during the span, given the normal delivery time. A transaction counts
// as one update.
func (t *tenure) updateCount(during span) int {
	calm := t.Bounds().DeliveryTime()
	first := sort.Search(len(t.Commits), func(i int) bool { return t.Commits[i].At >= during.From-calm })
	revisions := map[int64]bool{}
	for _, commit := range t.Commits[first:] {
		if commit.At > during.To+calm {
			break
		}
		if commit.Cluster == t.cluster {
			revisions[commit.Revision] = true
		}
	}
	return len(revisions)
}

// targetChangeCount returns how often the manager was given new endpoints or certificates during the span. It includes a change shortly
// before the span, because the manager may still need its old client while the new one starts.
func (t *tenure) targetChangeCount(during span) (n int) {
	for _, m := range t.TargetChanges {
		if m.Cluster == t.cluster && m.At < during.To && during.From < m.At+t.StartBound(t.cluster) {
			n++
		}
	}
	return n
}

// budgetViolation describes a window that exceeded its budget, with the counts per second from shortly before it.
func (t *tenure) budgetViolation(w window) violation {
	const before, after = 5, 10
	sent := t.countsPerSecond(w.kind)
	length := int(t.Bounds().Window() / time.Second)
	begin, end := max(0, w.from-before), min(len(sent), w.from+length+after)
	when := "during a fault or a recovery"
	if w.calm {
		when = "while nothing was wrong"
	}
	return violation{
		rule:    w.kind.rule,
		cluster: w.cluster, at: time.Duration(w.from) * time.Second, excess: time.Duration(float64(time.Second) * w.ratio()),
		text: fmt.Sprintf("%d %s from %ds to %ds%s, %s, %d more than allowed in %v; per second from %ds: %s",
			w.sent, w.kind.name, w.from, w.from+length, t.topMethod(w), when, w.sent-w.allowed, t.Bounds().Window(), begin,
			strings.Trim(fmt.Sprint(sent[begin:end]), "[]")),
	}
}

// topMethod returns a clause that names the gRPC method that the manager called most often in the window. It returns "" for a window of
// dials or watches.
func (t *tenure) topMethod(w window) string {
	if w.kind.Sending != delivery.Requests {
		return ""
	}
	calls, most := map[string]int{}, ""
	for _, sent := range t.ownTraffic() {
		if sent.Cluster == t.cluster && w.from <= sent.Second && sent.Second < w.from+int(t.Bounds().Window()/time.Second) {
			calls[sent.Method] += sent.Requests
		}
	}
	for _, method := range slices.Sorted(maps.Keys(calls)) {
		if calls[method] > calls[most] {
			most = method
		}
	}
	if most == "" {
		return ""
	}
	return fmt.Sprintf(" (%d calls of %s)", calls[most], most)
}

// deadConnections returns a violation for each connection that the manager kept open for too long while a fault silenced it.
func (t *tenure) deadConnections() (wrong []violation) {
	for _, conn := range t.Connections {
		if conn.Cluster != t.cluster {
			continue
		}
		waits := slices.Clone(conn.Waits)
		if conn.Since >= 0 {
			waits = append(waits, disruption.Span{From: conn.Since, To: t.Ended(conn.Closed)})
		}
		for _, wait := range waits {
			for _, cut := range t.times.Cut {
				limit := max(t.Bounds().DeadConnection(), cut.UserLimit)
				from, to := max(wait.From, cut.From, t.From), min(wait.To, cut.To, t.To)
				dead := cut.Member == conn.Member && cut.Unreachable && cut.DropsResponses
				if dead && to-from > limit {
					wrong = append(wrong, violation{
						rule: rule.DeadConnection, cluster: t.cluster, at: from + limit, excess: to - from, text: fmt.Sprintf(
							"the connection to %s/%s, opened at %s, stayed open although it was silent from %s to %s; %s allowed",
							conn.Cluster, conn.Member, record.Stamp(conn.Opened), record.Stamp(from), record.Stamp(to), brief(limit)),
					})
				}
			}
		}
	}
	return wrong
}

// tooManyPings returns a violation for each connection that etcd closed because of the manager's pings.
func (t *tenure) tooManyPings() (wrong []violation) {
	for _, conn := range t.Connections {
		for _, at := range conn.TooManyPings {
			if conn.Cluster == t.cluster && t.From <= at && at <= t.To {
				wrong = append(wrong, violation{rule: rule.TooManyPings, cluster: t.cluster, at: at, text: fmt.Sprintf(
					"%s/%s closed the connection opened at %s with GOAWAY too_many_pings: the client pings it more often than etcd accepts",
					conn.Cluster, conn.Member, record.Stamp(conn.Opened))})
			}
		}
	}
	return wrong
}
