package flawed

import (
	"time"

	"github.com/stormwatch/stormwatch/fakes/documents"
	"github.com/stormwatch/stormwatch/fakes/services"
	"github.com/stormwatch/stormwatch/fakes/tidb"
	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/bound"
	"github.com/stormwatch/stormwatch/harness/oracle"
)

// table returns every flawed manager, grouped by mistake. The first few are simpler designs, also found in real programs.
func table() []row {
	onlyTiDB := []*harness.Workload{tidb.Workload()}
	// With tidb, lease refreshes write even while the load is paused, and only one server comes and goes.
	servicesFirst := []*harness.Workload{services.Workload(), tidb.Workload()}
	return []row{
		{
			name: "naive", like: plain, caught: oracle.Freshness{}, proof: "hung-leader-disk",
			sentence: "A plain read and watch, with default client settings.",
		},
		{
			name: "no-progress", like: guarded, caught: oracle.IdleTimeout{}, proof: "reset-while-quiet",
			sentence: "Like guarded, but without progress requests: a quiet watch looks dead.",
			timing:   func(own *bound.Manager) { own.ProgressInterval = 0 },
		},
		{
			name: "guarded", like: guarded, caught: oracle.Freshness{}, proof: "hung-leader-disk",
			sentence: "RequireLeader, progress requests and an idle timeout, no freshness probe (TiDB #69047).",
		},
		{
			name: "br", like: guarded, caught: oracle.Freshness{}, proof: "hung-leader-disk",
			sentence: "Like guarded, with BR's own timing on every engine: practical only in virtual time.",
			timing:   figuresOfBR,
			spoil:    func(t *traits) { t.retry = time.Second },
		},
		{
			name: "topology-only", like: guarded, caught: oracle.Freshness{}, proof: "hung-leader-disk",
			sentence:  "Like guarded, but shows only the TiDB servers, not the checkpoints.",
			spoil:     func(t *traits) { t.prefixes = []string{tidb.TopologyPrefix} },
			workloads: onlyTiDB, kinds: []string{tidb.Backend},
		},
		{
			name: "poller", like: polling, caught: oracle.Freshness{}, proof: "hung-leader-disk",
			late:     "its reads reach the hung member only now and then",
			sentence: "Polls each prefix every few seconds through the next member in turn, without a watch.",
		},

		// Detection:
		{
			name: "no-require-leader", caught: oracle.Freshness{}, proof: "hung-leader-disk",
			sentence: "Omits WithRequireLeader, as Cilium (#23590) and kvdb (#66) did, so its watch stays on an isolated member.",
			timing:   withoutProbe,
			spoil:    func(t *traits) { t.requireLeader = false },
		},
		{
			name: "progress-elsewhere", caught: oracle.IdleTimeout{}, proof: "reset-while-quiet",
			sentence: "Requests progress with the wrong context, so clientv3 uses another stream and a quiet watch looks dead.",
			spoil:    func(t *traits) { t.asksElsewhere = true },
		},
		{
			name: "no-idle-timeout", caught: oracle.IdleTimeout{}, proof: "cluster-blackholed",
			sentence: "Resets its idle timer on each request instead of each response (apiserver and go-zero have no timer at all).",
			spoil:    func(t *traits) { t.resetsIdleByAsking = true },
		},
		{
			name: "hides-idle", caught: oracle.IdleTimeout{}, proof: "progress-dropped",
			sentence: "Switches members at its idle timeout without reporting an error.",
			spoil:    func(t *traits) { t.hidesIdle = true },
		},
		{
			name: "idle-early", caught: oracle.IdleTimeout{}, proof: "cluster-blackholed",
			sentence: "Reports a watch as idle after half its idle timeout (TiDB #69047 had such alarms on quiet clusters).",
			spoil:    func(t *traits) { t.idlesEarly = true },
		},
		{
			name: "resume-past-end", caught: oracle.IdleTimeout{}, proof: "reset-while-quiet",
			sentence:  "Resumes at the next revision, so etcd ignores its progress requests until the next write (TiDB #69047).",
			spoil:     func(t *traits) { t.fromNext = true },
			workloads: servicesFirst,
		},
		{
			name: "no-keepalive", caught: oracle.Freshness{}, proof: "hung-leader-disk",
			sentence: "Has no keepalive or other liveness check, like go-zero's core/discov, " +
				"so its watch stays on a frozen or blackholed member.",
			timing: func(own *bound.Manager) {
				withoutProbe(own)
				own.ProgressInterval, own.IdleTimeout = 0, 0
			},
			spoil: func(t *traits) { t.client = nil },
		},
		{
			name: "probe-same-member", caught: oracle.Freshness{}, proof: "hung-leader-disk",
			sentence: "Probes through the watched member, so a hung member vouches for itself (tikv/pd #10671).",
			spoil:    func(t *traits) { t.probesSameMember, t.neverDoubts = true, true },
		},
		{
			name: "one-for-all", caught: oracle.Freshness{}, proof: "one-watch-silent",
			sentence:  "Assumes that all its watches are alive as long as one delivers events (etcd #8899, #17529).",
			spoil:     func(t *traits) { t.oneSpeaksForAll = true },
			workloads: onlyTiDB, // which has two prefixes
		},
		{
			name: "progress-only", caught: oracle.IdleTimeout{}, proof: "progress-requests-dropped",
			late:      "nothing is wrong before the idle timeout is over",
			sentence:  "Abandons a watch that delivers events but no progress responses (TiDB #69047 with its failpoint enabled).",
			spoil:     func(t *traits) { t.idlesByProgress = true },
			workloads: servicesFirst,
		},

		// Leaving and coming back:
		{
			name: "no-grace", caught: oracle.Gentleness{}, proof: "late-answers",
			sentence: "Allows no time for an update to arrive, so it leaves one member after another for being slow (tikv/pd #7730).",
			// This interval does not divide the load interval, so a probe eventually falls between a commit and its event.
			timing: func(own *bound.Manager) { own.ProbeInterval = 270 * time.Millisecond },
			spoil:  func(t *traits) { t.probeGrace = time.Millisecond },
		},
		{
			name: "impatient", caught: oracle.Gentleness{}, proof: "slow-apply",
			sentence: "Mistakes slow for stale, and abandons a watch that is half a heartbeat behind (tikv/pd #7499).",
			timing:   func(own *bound.Manager) { own.ProbeInterval, own.ProbeGrace = 70*time.Millisecond, 50*time.Millisecond },
		},
		{
			name: "judges-by-latency", caught: oracle.Gentleness{}, proof: "late-answers",
			sentence: "Leaves a member because of its latency, even though events arrive (tikv/pd #6403, #7730).",
			spoil:    func(t *traits) { t.patience = t.retry },
		},
		{
			name: "restless", caught: oracle.Gentleness{}, proof: "late-answers",
			sentence: "Leaves its member every few seconds for no reason, and reports its view as out of date each time.",
			spoil:    func(t *traits) { t.leave, t.retry = 7*time.Second, time.Millisecond },
		},
		{
			name: "no-quarantine", caught: oracle.Freshness{}, proof: "hung-leader-disk",
			sentence: "Returns to a stale member as long as the connection is open (tidb #69048: 18 minutes on the old leader).",
			spoil:    func(t *traits) { t.staysOnReadyMember = true },
		},
		{
			name: "quarantine-for-ever", caught: oracle.Freshness{}, proof: "hung-then-moved-to-another-hung",
			sentence: "Never returns to a member that was once stale or silent, and so runs out of members.",
			spoil:    func(t *traits) { t.expels = true },
		},
		{
			name: "unbounded-backoff", caught: oracle.Freshness{}, proof: "no-leader",
			sentence: "Does not cap its backoff, so it oversleeps after a long outage (gRPC's own backoff grows to two minutes).",
			spoil:    func(t *traits) { t.mostRetry = 24 * time.Hour },
		},
		{
			name: "pinned", caught: oracle.Freshness{}, proof: "hung-leader-disk",
			sentence: "Only dials the first member that served it, even if that member refuses or is gone (tikv/pd #7499, #7730).",
			spoil:    func(t *traits) { t.pinned = true },
		},
		{
			name: "three-strikes", caught: oracle.Freshness{}, proof: "compacted-while-away",
			sentence: "Never resets its retry count after a success, so it gives up for good after losing three watches.",
			spoil:    func(t *traits) { t.strikes = 3 },
		},
		{
			name: "settles-first", caught: oracle.Freshness{}, proof: "leader-moved-repeatedly",
			sentence: "Waits for the cluster to settle, and doubles the wait with every leader change (tikv/pd #7780).",
			spoil:    func(t *traits) { t.settles = true },
		},
		{
			name: "gives-up", caught: oracle.Freshness{}, proof: "no-leader",
			sentence: "Gives up on a watch after five failures in a row (confd #801).",
			spoil:    func(t *traits) { t.givesUp = 5 },
		},

		// Resuming:
		{
			name: "resume-from-zero", caught: oracle.NoWayBack{}, proof: "hung-leader-disk",
			sentence: "Restarts its watch from the first revision and replays history (as watchers did in etcd #15271).",
			spoil:    func(t *traits) { t.resumesFromZero = true },
		},
		{
			name: "resume-from-now", caught: oracle.NothingLost{}, proof: "hung-leader-disk",
			sentence:  "Restarts its watch from now, and misses the updates in between (as in etcd #17529, where etcd was at fault).",
			spoil:     func(t *traits) { t.resumesFromNow = true },
			workloads: servicesFirst,
		},
		{
			name: "ignores-compaction", caught: oracle.Freshness{}, proof: "compacted-while-away",
			sentence: "Keeps requesting a revision that has been compacted.",
			spoil:    func(t *traits) { t.ignoresCompaction = true },
		},
		{
			name: "trusts-version", caught: oracle.Freshness{}, proof: "written-again-while-away",
			sentence: "Keeps its cached value if a read returns the same version, " +
				"although a recreated key restarts at version 1 (m3cluster #51).",
			spoil:     func(t *traits) { t.trustsVersion = true },
			workloads: servicesFirst,
		},
		{
			name: "four-mebibytes", caught: oracle.Freshness{}, proof: "cluster-blackholed",
			sentence: "Keeps gRPC's 4 MiB limit, as most languages do. " +
				"Half a minute of missed updates arrives in one larger message (etcd #19441).",
			spoil:     func(t *traits) { t.client, t.ignoresRestore = withUsualLimit(t.client), true },
			workloads: []*harness.Workload{documents.Workload()},
		},
		{
			name: "ignores-restore", caught: oracle.Freshness{}, proof: "revision-goes-back",
			sentence: "Does not notice a restore: it silently waits at its old revision, and keeps data that was rolled back.",
			spoil:    func(t *traits) { t.ignoresRestore = true },
		},
		{
			name: "keeps-undone", caught: oracle.Freshness{}, proof: "revision-goes-back",
			sentence: "Merges reads into its old data, so keys undone by a restore stay until overwritten. Reports no revision.",
			spoil:    func(t *traits) { t.keepsUndone = true },
			wrap:     showing(unnumbered),
		},
		{
			name: "serializable-reads", like: polling, caught: oracle.NoWayBack{}, proof: "hung-apply-of-the-others",
			sentence: "Uses serializable reads, and gets stale data from the old leader after a failover (etcd #20418: " +
				"stale reads after a pause).",
			spoil: func(t *traits) { t.serializable = true },
		},
		{
			name: "revision-back", caught: oracle.NoWayBack{}, proof: "hung-leader-disk",
			sentence: "Falls back to its first saved revision after a failover (as watchers did in etcd #15271).",
			spoil:    func(t *traits) { t.forgetsRevision = true },
		},
		{
			name: "drops-deletes", caught: oracle.NothingLost{}, proof: "leader-moved",
			sentence: "Keeps deleted keys in its view (as in etcd #18089, where a compaction swallowed a delete).",
			spoil:    func(t *traits) { t.dropsDeletes = true },
		},
		{
			name: "last-event-only", caught: oracle.NothingLost{}, proof: "hung-leader-disk",
			sentence:  "Applies only the last event of each response, and loses the rest of a transaction.",
			spoil:     func(t *traits) { t.lastEventOnly = true },
			workloads: onlyTiDB, // a service writes one key in each transaction
		},
		{
			name: "drops-while-busy", caught: oracle.Freshness{}, proof: "bursts-then-silence",
			sentence:  "Drops the signal to refresh its view while it is busy with a burst, and stays stale until the next change.",
			spoil:     func(t *traits) { t.dropsWhileBusy = true },
			workloads: servicesFirst,
		},
		{
			name: "chokes", caught: oracle.Freshness{}, proof: "hung-leader-disk",
			sentence:  "Stops updating its view after one malformed value (vulcand #55).",
			spoil:     func(t *traits) { t.chokes = true },
			workloads: onlyTiDB,
		},
		{
			name: "never-lower", caught: oracle.NothingLost{}, proof: "registration-lease-lost",
			sentence:  "Keeps the highest checkpoint it has seen, even if the task restarts from an earlier one.",
			spoil:     func(t *traits) { t.neverLower = true },
			workloads: onlyTiDB,
		},
		{
			name: "half-read", caught: oracle.NothingLost{}, proof: "leader-moved",
			sentence: "Shows a paginated read before it is complete (TiProxy's topology fetch also shows partial results).",
			spoil:    func(t *traits) { t.showsHalf = true },
		},
		{
			name: "keeps-left-watch", caught: oracle.NoWayBack{}, proof: "hung-leader-disk",
			sentence: "Leaves an abandoned watch open, so late events from the old leader overwrite newer ones (as in etcd #20221).",
			spoil:    func(t *traits) { t.keepsLeftWatch = true },
		},

		// Several clusters:
		{
			name: "one-client", caught: oracle.NothingLost{}, proof: "leader-moved",
			sentence: "Uses the first cluster's client for all clusters (tiproxy #1104, which had assumed a single cluster).",
			spoil:    func(t *traits) { t.sharesClient = true },
		},
		{
			name: "one-lock", caught: oracle.Isolation{}, proof: "cluster-blackholed",
			sentence: "Holds a lock shared by all clusters during requests (as tiproxy's reload does).",
			spoil:    func(t *traits) { t.sharesLock = true },
		},
		{
			name: "waits-for-slowest", like: polling, caught: oracle.Isolation{}, proof: "cluster-added-unreachable",
			sentence: "Has no per-cluster deadline, so every fetch waits for the slowest cluster (tiproxy #1149).",
			spoil:    func(t *traits) { t.request, t.sharesLock = 0, true },
		},
		{
			name: "withdrawing", like: polling, caught: oracle.NothingLost{}, proof: "compacted-while-away",
			sentence: "Polls, and shows an empty view without an error while reads fail (TiProxy's topology fetch).",
			spoil:    func(t *traits) { t.withdraw = true },
		},
		{
			name: "stop-the-world-reload", caught: oracle.Isolation{}, proof: "cluster-added-unreachable",
			sentence: "Stops refreshing all clusters until a newly added one has answered (tiproxy's reload: 7.5 s).",
			spoil:    func(t *traits) { t.stopsForReload = true },
		},
		{
			name: "only-two", caught: oracle.Freshness{}, proof: "cluster-removed-under-load",
			sentence: "Ignores a third cluster added by a reload (tiproxy #1104, which had assumed a single cluster).",
			spoil:    func(t *traits) { t.onlyTwo = true },
		},
		{
			name: "keeps-handle", caught: oracle.Freshness{}, proof: "cluster-added-unreachable",
			sentence: "Keeps stale handles, so readers use the closed runtime of a replaced cluster (tiproxy #1104, review).",
			spoil:    func(t *traits) { t.keepsHandles = true },
		},
		{
			name: "nil-primary", caught: oracle.Honesty{}, proof: "leader-moved",
			sentence: "Panics with two clusters, because its primary cluster is then nil (tiproxy #1104, the metrics loop).",
			spoil:    func(t *traits) { t.needsPrimary = true },
		},
		{
			name: "leaks-runtime", caught: oracle.Leaks{}, proof: "cluster-added-unreachable",
			sentence: "Leaks the watches, lease and connections of a removed cluster (go-zero's core/discov).",
			spoil:    func(t *traits) { t.leaksRemoved = true },
		},
		{
			name: "closes-one-by-one", caught: oracle.Leaks{}, proof: "close-while-everything-hangs",
			sentence: "Closes its clients one at a time, although each may take seconds (tiproxy #1104, review).",
			spoil:    func(t *traits) { t.closesOneByOne = true },
		},
		{
			name: "rebuilds-reordered", caught: oracle.Gentleness{}, proof: "same-clusters-reordered",
			sentence: "Rebuilds all its clusters whenever their order changes (tiproxy #1104, review).",
			spoil:    func(t *traits) { t.rebuildsReordered = true },
		},
		{
			name: "keeps-addresses", caught: oracle.Freshness{}, proof: "all-members-replaced",
			sentence: "Keeps dialing the old addresses after the members have moved (tikv/pd #7730).",
			spoil:    func(t *traits) { t.keepsAddresses = true },
		},
		{
			name: "resolves-once", caught: oracle.Freshness{}, proof: "rolling-restart",
			sentence: "Resolves its endpoints only once, and fails if any lookup fails (jetcd #993, kamaji #856).",
			spoil:    func(t *traits) { t.resolvesOnce = true },
		},
		{
			name: "asks-learners", like: polling, caught: oracle.Freshness{}, proof: "learner-promoted",
			sentence: "Switches to every new member in the list, even a learner, which rejects requests (etcd #13853, #12789).",
			spoil:    func(t *traits) { t.beside = moveToNewcomer },
		},
		{
			name: "restarts-for-newcomer", caught: oracle.NothingLost{}, proof: "member-added-under-watch",
			sentence: "Recreates its clients when a member joins, and shows an empty view in the meantime (tikv/pd #7730).",
			spoil:    func(t *traits) { t.beside = restartForNewcomer },
		},

		// Credentials:
		{
			name: "keeps-certificates", caught: oracle.Freshness{}, proof: "certificate-rotated",
			sentence: "Compares only endpoints on a reload, so it keeps the old CA and can no longer connect (tikv/client-java #608).",
			spoil:    func(t *traits) { t.keepsCredentials = true },
		},
		{
			name: "keeps-token", caught: oracle.Freshness{}, proof: "auth-turned-on",
			sentence: "Logs in once, and gives its client an expiring token instead of the password (jetcd #659, python-etcd3 #1227).",
			spoil:    func(t *traits) { t.keepsToken = true },
		},

		// Own keys:
		{
			name: "keeps-lost-lease", caught: oracle.OwnKeys{}, proof: "registration-lease-revoked",
			late:     "a key may be missing until the next refresh",
			sentence: "Keeps renewing a lost lease forever (etcd #15247: a returning leader revoked all leases).",
			spoil:    func(t *traits) { t.keepsLostLease = true },
		},
		{
			name: "writes-once", caught: oracle.OwnKeys{}, proof: "registration-deleted",
			late:     "a key may be missing until the next refresh",
			sentence: "Renews its lease, but never rewrites its key if the key is deleted.",
			spoil:    func(t *traits) { t.writesOnce = true },
		},
		{
			name: "waits-for-lease", caught: oracle.OwnKeys{}, proof: "registration-lease-revoked",
			late:     "a key may be missing until the next refresh",
			sentence: "Requests a lease without a timeout, and waits forever if the response is lost (cilium #12292).",
			spoil:    func(t *traits) { t.waitsForLease = true },
		},
		{
			name: "deletes-prefix", caught: oracle.OwnKeys{}, proof: "leader-moved",
			sentence: "Deletes the whole prefix on close, including other clients' registrations (tiproxy's infosync).",
			spoil:    func(t *traits) { t.deletesPrefix = true },
		},
		{
			name: "deletes-own-key", caught: oracle.OwnKeys{}, proof: "refused-write-comes-true",
			sentence: "Deletes its key by name when it leaves, " +
				"so a timed-out delete can hit its next registration (Deregister in go-kit and Kratos).",
			spoil: func(t *traits) { t.beside = deleteOwnKey },
		},
		{
			name: "registers-at-one", caught: oracle.OwnKeys{}, proof: "leases-revoked-by-returning-leader",
			sentence: "Retries renewals on the same member until its lease has expired (tikv/pd #6403).",
			spoil:    func(t *traits) { t.registersAtOne = true },
		},
		{
			name: "registers-at-first", caught: oracle.OwnKeys{}, proof: "leases-revoked-by-returning-leader",
			sentence: "Always registers through the first endpoint, whichever member serves its watches.",
			spoil:    func(t *traits) { t.registersAtFirst = true },
		},
		{
			name: "grants-again", caught: oracle.Leaks{}, proof: "leader-moved",
			sentence: "Requests a new lease on every refresh, and revokes only the last one on close.",
			timing:   func(own *bound.Manager) { own.Refresh = time.Second },
			spoil:    func(t *traits) { t.grantsAgain = true },
		},

		// Connections:
		{
			name: "dead-connection", caught: oracle.Gentleness{}, proof: "cluster-blackholed",
			sentence: "Has an extra watch on a client without keepalive, which waits forever on a dead connection (etcd #8980).",
			spoil:    func(t *traits) { t.beside = watchWithoutKeepalive },
		},

		// Excess load or wrong health reports, while the views stay fresh:
		{
			name: "recreate-loop", like: guarded, caught: oracle.Gentleness{}, proof: "auth-turned-on",
			sentence: "After half a minute, starts recreating a watch in a loop on healthy members (tikv/pd #7351).",
			spoil:    func(t *traits) { t.beside = recreateLoop },
		},
		{
			name: "retry-storm", like: guarded, caught: oracle.Gentleness{}, proof: "cluster-blackholed",
			sentence: "Checks the members in turn, and retries an unresponsive one without backoff.",
			spoil:    func(t *traits) { t.beside = retryStorm },
		},
		{
			name: "pinger", like: guarded, caught: oracle.Gentleness{}, proof: "auth-turned-on",
			sentence: "Like guarded, but also pings idle connections, as BR does, so etcd closes them (too_many_pings).",
			spoil:    func(t *traits) { t.pingsIdle = true },
		},
		{
			name: "forgotten-watch", like: guarded, caught: oracle.Leaks{}, proof: "leader-moved",
			late:     "an extra watch may stay open for as long as a manager takes to attach",
			sentence: "Opens a new watch on every leader change, and never closes the previous one.",
			spoil:    func(t *traits) { t.beside = forgottenWatch },
		},
		{
			name: "hoards-watches", like: guarded, caught: oracle.Leaks{}, proof: "quiet-minutes",
			sentence: "Keeps opening watches and never closes any, even when nothing is wrong (confd #615).",
			spoil:    func(t *traits) { t.beside = hoardWatches },
		},
		{
			name: "eventwise", caught: oracle.NothingLost{}, proof: "hung-leader-disk",
			sentence: "Publishes its view after each event, which exposes half-applied transactions.",
			spoil:    func(t *traits) { t.showsEachEvent = true },
		},
		{
			name: "always-well", like: guarded, caught: oracle.Honesty{}, proof: "cluster-blackholed",
			sentence: "Claims that its view is up to date, even when it cannot reach any member.",
			wrap:     claims(harness.UpToDate),
		},
		{
			name: "never-well", like: guarded, caught: oracle.Honesty{}, proof: "auth-turned-on",
			sentence: "Claims that its view is out of date, even when nothing is wrong.",
			wrap:     claims(harness.OutOfDate),
		},
		{
			name: "stays-unwell", caught: oracle.Honesty{}, proof: "leader-killed",
			late:     "a view may call itself out of date for as long as a failover takes",
			sentence: "Never reports recovery: after its first failure, it keeps claiming that its view is out of date.",
			spoil:    func(t *traits) { t.staysUnwell = true },
		},
		{
			name: "open-is-well", caught: oracle.Honesty{}, proof: "hung-leader-is-all-it-reaches",
			sentence: "Claims that its view is up to date as long as its watch is open, even if no member answers its reads.",
			spoil:    func(t *traits) { t.neverDoubts = true },
		},
	}
}
