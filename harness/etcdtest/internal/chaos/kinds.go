package chaos

// trait is a set of facts about a message and the moment at which it comes.
type trait uint

const (
	isUnary   trait = 1 << iota // a request with one response
	isStream                    // a read whose response is a stream
	isWatch                     // the creation of a watch
	isRenewal                   // of a lease
	isEvent                     // a response of a watch
	isAction                    // the test's Put, Delete or Settle

	writes      // it may change keys or leases
	hasDeadline // one that a fault can outlast
	hasRevision // it reads or watches from a given revision
	mayDelay    // it writes keys, and the test has set DelayWrites
	mayExpire   // there is a lease, and the test has set ExpireLeases
	watched     // the cluster serves a watch
	replicated  // the cluster has several members

	isRequest = isUnary | isStream | isWatch | isRenewal
	anywhere  = isRequest | isEvent | isAction
)

// kind is a kind of fault. It either changes the way of one message, or is an incident in the cluster that begins before the message.
type kind struct {
	name, story string
	at          trait // a message must have one of these
	needs       trait // and all of these

	deliver func(r *Run, m *message) error
	begin   func(i *incident) error

	fails        bool // its request returns an error
	hitsRecovery bool // it can follow any other fault
	obstructs    bool // it lasts long enough to keep code from renewing a lease
	perClient    bool // it hits one client
}

func (k *kind) isIncident() bool { return k.begin != nil }

// kinds lists the faults in the order in which they are first tried.
var kinds = []*kind{
	{name: "refused", story: "refused", at: isRequest &^ isWatch, deliver: refuse, fails: true, hitsRecovery: true},
	{name: "lost", story: "response lost", at: isUnary, needs: writes, deliver: loseResponse, fails: true, hitsRecovery: true},
	{name: "late-request", story: "arrives late", at: isRequest, deliver: deliverLate, hitsRecovery: true},
	{name: "late-response", story: "answered late", at: isUnary, deliver: respondLate, hitsRecovery: true},
	{name: "late-event", story: "arrives late", at: isEvent, deliver: deliverLate},
	{
		name: "deadline", story: "no response before its deadline", at: isUnary, needs: hasDeadline, deliver: outlastDeadline,
		fails: true, hitsRecovery: true, obstructs: true,
	},
	{name: "stalled-request", story: "arrives late", at: isRequest &^ isRenewal, deliver: stall, obstructs: true},
	{name: "stalled-response", story: "answered late", at: isUnary, deliver: stallResponse, obstructs: true},
	{name: "stalled-event", story: "arrives late", at: isEvent, deliver: stall},
	{name: "delayed", story: "times out, still on its way", at: isUnary, needs: mayDelay, deliver: delayWrite, fails: true},

	{name: "compacted", story: "etcd compacts", at: isRequest, needs: hasRevision, begin: compact, hitsRecovery: true},
	{name: "watch-ends", story: "the watches' streams end", at: isAction | isEvent, needs: watched, begin: endWatches},
	{name: "watch-compacted", story: "a compaction cancels the watches", at: isAction | isEvent, needs: watched, begin: compactWatches},
	{name: "expired", story: "the leases are revoked", at: anywhere, needs: mayExpire, begin: revokeLeases, hitsRecovery: true},
	{name: "outage", story: "etcd is unreachable", at: anywhere, begin: outage, obstructs: true},
	{name: "outage-compacted", story: "etcd is unreachable", at: anywhere, begin: compacting(outage), obstructs: true},
	{name: "cut-off", story: "its traffic is blocked", at: anywhere, begin: cutOff, obstructs: true, perClient: true},
	{
		name: "cut-off-compacted", story: "it is disconnected, and its traffic blocked", at: anywhere, needs: watched,
		begin: compacting(disconnect), obstructs: true, perClient: true,
	},

	{name: "leader-moves", story: "the leadership moves", at: isAction | isRenewal, needs: replicated, begin: moveLeader, obstructs: true},
	{name: "leader-dies", story: "the leader dies", at: anywhere, needs: replicated, begin: killLeader, obstructs: true},
	{
		name: "slow-disk", story: "the disk of a leader that serves a watch is slow", at: anywhere, needs: replicated | watched,
		begin: slowDisk, obstructs: true,
	},
	{
		name: "hung-leader", story: "the disk of a leader that serves a watch hangs", at: anywhere, needs: replicated | watched,
		begin: hangDisk, obstructs: true,
	},
	{name: "no-progress", story: "progress is dropped", at: isAction | isEvent, needs: replicated | watched, begin: dropProgress},
	{name: "no-quorum", story: "the quorum is lost", at: anywhere, needs: replicated, begin: loseQuorum, obstructs: true},
}
