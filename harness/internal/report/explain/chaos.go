package explain

// ChaosFault is the name of a kind of fault, as a run prints it, and a description of its effect.
type ChaosFault struct{ Name, Effect string }

// ChaosGroup is a set of related faults. Condition is a sentence on what they all require, if anything.
type ChaosGroup struct {
	Condition string
	Faults    []ChaosFault
}

// ChaosGroups has all faults.
var ChaosGroups = []ChaosGroup{
	// Faults on one message.
	{Faults: []ChaosFault{
		{"refused", `A request fails, and has no effect. A write gets "too many requests", and a read gets etcd's timeout error. If ` +
			"a read's deadline is less than 2.5 s away, the read fails at its deadline instead, because clientv3 would retry it " +
			"until then."},
		{"lost", `etcd applies a write, but the caller immediately gets a timeout error. The fault "deadline" tests a timeout that ` +
			"takes time."},
		{"broken", "etcd applies a write, but the caller gets the code Unavailable, as if the connection had broken. Other requests " +
			"are not affected."},
		{"deadline", "etcd serves a request, but the response arrives after the caller's deadline. If a write has no deadline within " +
			"a minute, it blocks for 7 s, which is etcd's own timeout, and then gets etcd's timeout error. If you leave out the " +
			`fault "lost", such writes are not tried either.`},
		{"late-request", "A request reaches etcd 300 ms late, but before its deadline."},
		{"late-response", "A response arrives 300 ms late, but before the caller's deadline."},
		{"late-event", "A watch event arrives 300 ms late, and delays the events that follow it."},
		{"stalled-request", "A request reaches etcd 10 s late, but before its deadline."},
		{"stalled-response", "A response arrives just as the caller's deadline expires. If the caller has no deadline within a " +
			"minute, the response is 10 s late."},
		{"stalled-event", "A watch event arrives 10 s late, and delays the events that follow it."},
		{"late-renewal", "etcd renews a lease, but the response is late by two fifths of the TTL, or by 10 s if that is less. The " +
			"response still arrives before the caller's deadline."},
	}},
	// Faults on watches.
	{Faults: []ChaosFault{
		{"compacted", "etcd compacts its history just before it serves a read or a watch that specifies a revision. Before each " +
			"compaction, the test advances the revision by writing and deleting an unrelated key."},
		{"watch-ends", `All watches lose their stream. A watch that requires a leader gets the error "no leader". Any other watch ` +
			"loses its connection."},
		{"watch-compacted", "All watches fall behind a compaction, so etcd cancels them."},
		{"progress", "Each watch that uses WithProgressNotify gets a response without events, as it would after ten quiet minutes. A " +
			"watch that started at the next revision gets this response only if some key has been written since then."},
	}},
	// Outages and cut-offs.
	{Faults: []ChaosFault{
		{"outage", "No instance of your code can connect to etcd for 70 s. etcd keeps running, so leases expire."},
		{"outage-compacted", "No instance of your code can connect to etcd for 70 s, and etcd compacts its history before they " +
			"reconnect."},
		{"cut-off", "The traffic of one instance of your code is held up for 70 s, without an error. That instance's leases expire, " +
			"while the other instances keep working."},
		{"cut-off-compacted", "One instance of your code loses its connections, and cannot reach etcd for 70 s. etcd compacts its " +
			"history before the instance reconnects."},
		{"restart", "This fault imitates a restart of etcd. etcd is unreachable for about the longest TTL among the leases that your " +
			"code renews, but for at most 70 s. Then each lease of your code gets its full TTL again, plus an election timeout of " +
			"1 s, even if the lease was never renewed. Up to five minutes of this added lease time count as part of the outage. The " +
			"test's own requests and leases are not affected."},
	}},
	// Faults of a cluster.
	{Condition: "A fault of this kind needs Options.Members to be 3 or 5.", Faults: []ChaosFault{
		{"leader-moves", "Another member becomes the leader."},
		{"leader-dies", "The member that serves the oldest watch, if there is a watch, is made the leader. The leader is then down " +
			"for 70 s. Only the election of a new leader counts as an outage."},
		{"hung-leader", "The member that serves the oldest watch is made the leader, and its disk hangs for 70 s. The other members " +
			"elect a new leader. The watches on the old leader go silent without an error, so an ordinary watch misses updates. " +
			`"stormwatch explain stale-watch" describes the fix.`},
		{"slow-disk", "The member that serves the oldest watch is made the leader. For 20 s, each write to its disk takes 400 ms."},
		{"no-progress", "The member that serves the oldest watch sends no progress notifications for 70 s."},
		{"no-quorum", "The cluster has no quorum for 20 s."},
	}},
	// Faults on request.
	{Condition: "A fault of this kind is tried only if Options.With names it.", Faults: []ChaosFault{
		{"refusing", `For 20 s, each write and each request for a new lease fails immediately with "too many requests". Reads and ` +
			"lease renewals still work. This time counts as an outage."},
		{"half-open", "All open connections go silent forever, as when a firewall forgets them. New connections work. A client " +
			`without keepalives never notices. "stormwatch explain no-keepalive" describes the fix.`},
		{"keys-deleted", "All keys that have a lease are deleted, as an operator might do. The leases stay alive, so their owners " +
			"get no error."},
		{"hung-member", "The disk of the member that serves the oldest watch hangs for 70 s. If there is no watch, the leader's disk " +
			"hangs. The fault needs 3 or 5 members."},
		{"isolated-member", "The member that serves the oldest watch is cut off from its peers for 70 s. If there is no watch, the " +
			`leader is cut off. A watch that does not require a leader then misses updates. "stormwatch explain no-require-leader" ` +
			"describes the fix. The fault needs 3 or 5 members."},
		{"late-login", "One member answers a login, and the other members apply the login 5 ms later. Until then, they refuse the " +
			`new token with "invalid auth token" (etcd #18437). clientv3 logs in before it opens each stream, so this error can end ` +
			"a new watch, or fail KeepAliveOnce or the wait for a lock. clientv3 retries reads and writes by itself. To fix your " +
			"code, retry after a pause, or run etcd with JWT tokens. Recognize the error by its text, because errors.Is does not " +
			"match it in a watch. The fault needs Options.Auth, and 3 or 5 members."},
		{"expired", "All leases are revoked at once, whatever their TTL. Options.ExpireLeases also turns this fault on."},
		{"delayed", "A write times out, and etcd applies it 300 ms later. Options.DelayWrites also turns this fault on."},
		{"overtaken", "A write times out. etcd applies it right after the next write of the same instance of your code, or after 10 " +
			"s at the latest. Options.DelayWrites also turns this fault on."},
	}},
}
