// Package chaosfault describes the faults of etcdtest.Chaos, for the command explain and the manual.
package chaosfault

// Fault is a kind of fault, by the name that it has in a run.
type Fault struct{ Name, Effect string }

// Group is faults that belong together. Condition says what each of them needs, if anything.
type Group struct {
	Title, Condition string
	Faults           []Fault
}

// Groups has all faults.
var Groups = []Group{
	{Title: "Faults on one message", Faults: []Fault{
		{"refused", `A request fails without any effect. A write gets "too many requests", and a read gets etcd's timeout. A read whose ` +
			"deadline is less than 2.5 s away ends with that deadline instead, since clientv3 would retry it until then."},
		{"lost", "etcd applies a write, but its caller gets a timeout at once. For a slow timeout, see the fault deadline."},
		{"broken", "etcd applies a write, but its caller gets the code Unavailable, as when the connection breaks. Other requests go on."},
		{"deadline", "etcd serves a request, but the response misses the caller's deadline of at most a minute. A write without such a " +
			"deadline blocks for 7 s, as long as etcd waits, and then gets etcd's timeout. Leaving out lost also turns that off."},
		{"late-request", "A request reaches etcd 300 ms late, but before its deadline."},
		{"late-response", "A response comes 300 ms late, but before the deadline."},
		{"late-event", "An event of a watch comes 300 ms late, and holds up those behind it."},
		{"stalled-request", "A request reaches etcd 10 s late, but before its deadline."},
		{"stalled-response", "A response comes just as the caller's deadline expires. Without a deadline of at most a minute, it is 10 s" +
			" late."},
		{"stalled-event", "An event of a watch comes 10 s late, and holds up those behind it."},
		{"late-renewal", "etcd renews a lease, but the response is late by two fifths of the TTL, up to 10 s. It still meets the " +
			"deadline."},
	}},
	{Title: "Faults on watches", Faults: []Fault{
		{"compacted", "etcd compacts its history just before a read or a watch at a given revision. Before each compaction, another key " +
			"is written and deleted."},
		{"watch-ends", `All watches lose their stream. One that requires a leader gets "no leader", and any other loses its connection.`},
		{"watch-compacted", "All watches fall behind a compaction, so etcd cancels them."},
		{"progress", "Each watch with WithProgressNotify gets a response without events, as it would after ten quiet minutes. " +
			"For a watch from the next revision, some key must have been written since."},
	}},
	{Title: "Outages and cut-offs", Faults: []Fault{
		{"outage", "No instance can connect for 70 s. etcd keeps running, so leases expire."},
		{"outage-compacted", "No instance can connect for 70 s, and etcd compacts before they are back."},
		{"cut-off", "The traffic of one instance is held up for 70 s, without an error. The others can work, and its leases expire."},
		{"cut-off-compacted", "One instance loses its connections and is cut off for 70 s. etcd compacts before it is back."},
		{"restart", "etcd is unreachable for about the longest TTL that is being renewed, at most 70 s. Then every lease of every " +
			"instance has its full TTL again and an election timeout of 1 s, as after a restart, even one that was never renewed. " +
			"That time counts as part of the outage, up to five minutes. The test's own requests and leases are not affected."},
	}},
	{Title: "Faults of a cluster", Condition: "Such a fault needs Options.Members of 3 or 5.", Faults: []Fault{
		{"leader-moves", "Another member becomes the leader."},
		{"leader-dies", "The member with the oldest watch, if any, is made the leader. The leader then dies for 70 s. Only the election " +
			"counts as an outage."},
		{"hung-leader", "The member with the oldest watch is made the leader, and its disk hangs for 70 s. The others elect a new " +
			"leader, while its watches go silent without an error. A plain watch fails: see the problem stale-watch."},
		{"slow-disk", "The member with the oldest watch is made the leader, and for 20 s each write to its disk takes 400 ms."},
		{"no-progress", "The member with the oldest watch sends no progress notifications for 70 s."},
		{"no-quorum", "The cluster has no quorum for 20 s."},
	}},
	{Title: "Faults on request", Condition: "Such a fault is tried only if Options.With names it.", Faults: []Fault{
		{"refusing", `For 20 s, each write and each new lease fails at once with "too many requests". Reads and renewals work. It counts` +
			" as an outage."},
		{"half-open", "All open connections go silent for good, as when a firewall forgets them. New ones work. A client without " +
			"keepalive fails: see the problem no-keepalive."},
		{"keys-deleted", "All keys with a lease are deleted, as an operator might do. The leases stay alive, so their owners get no " +
			"error."},
		{"hung-member", "The disk of the member with the oldest watch hangs for 70 s, or the leader's if there is no watch. It needs 3 " +
			"or 5 members."},
		{"isolated-member", "The member with the oldest watch, or else the leader, is cut off from its peers for 70 s. It needs 3 " +
			"or 5 members. A watch that does not require a leader fails: see the problem no-require-leader."},
		{"late-login", "One member answers a login, and the others apply it 5 ms later. Until then they refuse its token with " +
			`"invalid auth token" (etcd #18437). clientv3 logs in before each new stream, so this ends a new watch, and fails ` +
			"KeepAliveOnce or the wait for a lock. It retries reads and writes by itself. To fix it, retry after a pause, or run " +
			"etcd with JWT tokens. Check the error's text: errors.Is does not recognize it in a watch. The fault needs Options.Auth, " +
			"and 3 or 5 members."},
		{"expired", "All leases are revoked at once, whatever their TTL. Options.ExpireLeases adds it too."},
		{"delayed", "A write times out, and etcd applies it 300 ms later. Options.DelayWrites adds it too."},
		{"overtaken", "A write times out, and etcd applies it right after the next write of that instance, or after 10 s. " +
			"Options.DelayWrites adds it too."},
	}},
}
