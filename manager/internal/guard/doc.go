// Package guard watches the keys under a prefix of one etcd cluster and notices when the member serving the watch goes stale.
//
// It is not for production: it can stall a healthy etcd, and show a state that never existed. It is the base of the reference manager, and
// shows that the scenarios can be passed. Its limits are at the end. Begin reading at [Client.WatchChanges], and then follow reader.go,
// attachment.go and prober.go.
//
// A plain watch trusts its member. But for as long as a leader's disk hangs, it keeps calling itself leader and answering progress
// requests, while it delivers no events and no error. A [Watch] notices within seconds and switches to another member.
//
// A watch checks its member in three ways. It requires a leader. It requests progress on the watch's own stream and leaves a member that is
// silent for [Options.IdleTimeout]. And every [Options.ProbeInterval] it probes: it reads the same keys, linearizably, through another
// member, the witness. If the watch does not catch up with that read within [Options.ProbeGrace], its member is stale. One read serves all
// watches of a client that use the same members. With more than a hundred keys or 100 kB, most probes read a single key and ask the watched
// member whether it has reached the same revision; see [Options.CompareInterval].
//
//	             ┌─ reader ══ stream ══► member m1      events, progress
//	Watch ◄──────┤                                      ▲ compared
//	(Snapshot)   └─ reader ══ stream ══► member m2      │  (the second with Options.Hedged only)
//	                 └── probe ────────► member m3 ─────┘  a linearizable read
//
// A silent or stale member is quarantined: all watches of the [Client] leave it and avoid it for [Options.Quarantine], as long as there are
// other members. A watch that moves resumes at the revision it had reached or, if most probes read a single key, at a recent one that its
// member has reported as progress. It rereads its keys only after a compaction, a restore from a backup ([Snapshot.History]), a difference
// in its keys, withheld events, or 30 s without a proof, which may hide a restore. A watch of up to a hundred keys and 50 kB may reread
// them as soon as it is unproven. With [Options.Hedged] a watch has two readers on two members and takes whichever update arrives first.
// Each reader resumes or rereads by itself.
//
// Other members are discovered from the cluster's member list, unless [Options.WithoutSync] is set. On each new connection, the server must
// report the cluster's id before it is sent a password. It must then return known writes, and again with each probe. Another cluster, or a
// restored one, is followed at once if a majority of the configured endpoints lead to it. Fewer are enough once the old cluster has
// completed no linearizable read for 30 s, unless they led elsewhere while it still did.
//
// A server at a discovered address must be the listed member, and is never contacted in plaintext if every configured endpoint uses TLS.
// Behind a load balancer, one endpoint may lead to several members, so it is redialed at intervals if a watch has nowhere else to go.
// etcd's gRPC proxy ignores progress requests, and some versions crash on them. A watch detects the proxy when it starts, and then relies
// on probes that compare the keys.
//
// All watches of a Client share its connections, with one client per member, and its member list, which is read from the
// cluster. The Client waits only on channels, timers and contexts, and holds no lock while it waits, so it also runs in a
// testing/synctest bubble.
//
// # Limits
//
//   - Do not use it with etcd 3.5.0 to 3.5.6, which can crash if a probe is cancelled (etcd issues 14110 and 14891). Closing one client
//     can be enough.
//   - A small prefix is compared every second, and etcd then walks all its deleted keys under the lock that writes need. With many that
//     are not compacted yet, a fleet can stall a healthy etcd. An [Options.CompareInterval] of 30 s makes that rarer, and finds withheld
//     events later.
//   - After an outage, a fleet compares in step.
//   - Its probes pass a full database only from etcd 3.4.20 and 3.5.7.
//   - List all members. A single endpoint is a majority, so if it comes back empty, the watches are emptied.
//   - A fleet starts on the first endpoint, and moves together. Shuffle the endpoints.
//   - After 30 s without etcd, all instances reread their keys at once.
//   - In a large prefix, a withheld event is found only after up to four minutes, and so is a stale watch behind etcd's gRPC proxy.
//     If over 32 keys change each second, a single lost update may never be found.
//   - A restore during an outage of less than 30 s can go unnoticed.
//   - If a member withholds an event while it reports progress, or a restore goes unnoticed, a move can skip a change, and then show a
//     state that never existed. That lasts up to four minutes, or perhaps for good if over 32 keys change each second. A plain watch would
//     be right.
//   - A watch of 1 MB or more leaves a member that hangs just after a compaction only after up to 10 s, and is unhealthy meanwhile. A
//     longer defragmentation then causes a reread, so pause for ten seconds between the two. A smaller watch rereads at once.
//   - Behind etcd's gRPC proxy, a move still makes etcd replay up to four minutes of writes, or rereads the keys.
//   - Each watch has its own stream. If most probes read a single key and the cluster is busy, each also requests progress every second.
package guard
