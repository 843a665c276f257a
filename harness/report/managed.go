package report

// Managed is what one manager of a run did and showed, and how it was judged.
type Managed struct {
	// Watches are in the order in which they were opened.
	Watches []Watch `json:"watches"`
	// Views are the changes of what the manager showed, and Healths the changes of its health report.
	Views   []View   `json:"views"`
	Healths []Health `json:"healths"`
	// Told are the commits that reached the manager in an answer or an event.
	Told []Told `json:"told,omitempty"`
	// Errors are the errors that the manager reported with its views, each at its first appearance.
	Errors []Error `json:"errors"`
	// Claims are the periods in which it claimed to own something, Keys the changes of whether its own keys existed. Both are empty for a
	// manager that has nothing of the kind.
	Claims []Claim `json:"claims,omitempty"`
	Keys   []Keys  `json:"keys,omitempty"`
	// Probes, Outages and Work are what the users of a program saw of it. They are empty without the settings that show them.
	Probes  []Probes `json:"probes,omitempty"`
	Outages []Outage `json:"outages,omitempty"`
	Work    []Work   `json:"work,omitempty"`
	// Staleness is how stale the views were and were allowed to be. There is one for each period in which the manager had a cluster.
	Staleness  []Staleness `json:"staleness"`
	Violations []Violation `json:"violations"`
}

// Other is an additional manager of the same world, by its number, which is 2 or more.
type Other struct {
	Number int `json:"manager"`
	Managed
}

// Watch is a watch of the manager on a member. Closed is negative if it was open at the end. Why is the manager's last error before this
// watch replaced an earlier one on the same key; empty if there was no error or no earlier watch.
type Watch struct {
	Cluster string  `json:"cluster"`
	Member  string  `json:"member"`
	Key     string  `json:"key"`
	Opened  float64 `json:"opened_ms"`
	Closed  float64 `json:"closed_ms"`
	Why     string  `json:"why,omitempty"`
}

// View is a change of what the manager showed of a cluster.
type View struct {
	At       float64 `json:"at_ms"`
	Cluster  string  `json:"cluster"`
	Revision int64   `json:"revision,omitempty"`
	// Changes are the new values, each as "subject = value" or "subject gone".
	Changes []string `json:"changes,omitempty"`
}

// Told is when a revision of a key, or a later one, first reached the manager.
type Told struct {
	At       float64 `json:"at_ms"`
	Cluster  string  `json:"cluster"`
	Key      string  `json:"key"`
	Revision int64   `json:"revision"`
}

// Health is what the manager reported about its own view of a cluster from a given instant: "up to date", "out of date", or nothing.
type Health struct {
	At      float64 `json:"at_ms"`
	Cluster string  `json:"cluster"`
	Claim   string  `json:"claim,omitempty"`
}

// Error is an error that the manager reported with the view of a cluster. Idle is the idle timeout that it names, if any.
type Error struct {
	At      float64 `json:"at_ms"`
	Cluster string  `json:"cluster"`
	Text    string  `json:"text"`
	Idle    float64 `json:"idle_timeout_ms,omitempty"`
}

// Staleness is how stale the view of a cluster was while the manager had it. Points are pairs of an instant and the age of the oldest
// committed update that was not shown; between two points it changes linearly. Limits are what was allowed, without a gap.
type Staleness struct {
	Cluster string       `json:"cluster"`
	From    float64      `json:"from_ms"`
	To      float64      `json:"to_ms"`
	Points  [][2]float64 `json:"points"`
	Limits  []Limit      `json:"limits"`
}

// Limit is how stale a view was allowed to be during a period, and why. Any means that any staleness was allowed.
type Limit struct {
	From float64 `json:"from_ms"`
	To   float64 `json:"to_ms"`
	Any  bool    `json:"any,omitempty"`
	Max  float64 `json:"max_ms,omitempty"`
	Why  string  `json:"why"`
}

// Violation is where and when a failed verdict's evidence begins.
type Violation struct {
	At      float64 `json:"at_ms"`
	Cluster string  `json:"cluster,omitempty"`
	Oracle  string  `json:"oracle"`
}

// Claim is a period in which a manager claimed to own a lock. Key is its key that makes it the owner, Lease the lease of that key, in
// hexadecimal digits. To is negative if it claimed the lock until the end.
type Claim struct {
	Cluster string  `json:"cluster"`
	Thing   string  `json:"thing"`
	Key     string  `json:"key"`
	Lease   string  `json:"lease"`
	From    float64 `json:"from_ms"`
	To      float64 `json:"to_ms"`
}

// Holding is a period in which an owner's or waiter's key existed in a cluster. Thing is the name used in claims, or the key prefix if it
// was never claimed. To is negative if the key existed until the end; otherwise Member is the member that showed that it was gone.
type Holding struct {
	Cluster string  `json:"cluster"`
	Thing   string  `json:"thing"`
	Key     string  `json:"key"`
	Lease   string  `json:"lease"`
	From    float64 `json:"from_ms"`
	To      float64 `json:"to_ms"`
	Member  string  `json:"member,omitempty"`
}

// Keys is the state of a cluster's keys from a given instant: how many the manager kept, which of them were missing, and which keys of
// other clients were gone.
type Keys struct {
	At      float64  `json:"at_ms"`
	Cluster string   `json:"cluster"`
	Own     int      `json:"own,omitempty"`
	Missing []string `json:"missing,omitempty"`
	Foreign []string `json:"foreign,omitempty"`
}
