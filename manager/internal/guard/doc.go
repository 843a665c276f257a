// Package guard watches the keys under a prefix of one etcd cluster, and keeps them current while a member is stale. It provides the
// watches of the reference manager, whose README lists their cost and their limits. Begin reading at [Client.WatchChanges], and then follow
// reader.go, attachment.go and grace.go.
//
// A plain watch trusts its member. But for as long as a leader's disk hangs, it keeps calling itself leader and answering progress
// requests, while it delivers no events and no error. So a [Watch] has two readers on two members, and shows the keys of the reader that is
// further ahead:
//
//	             ┌─ reader ══ stream ══► member m1      events and progress
//	Watch ◄──────┤
//	(Snapshot)   └─ reader ══ stream ══► member m2      events and progress
//
//	prober ────────────────────────────► member m3      the cluster's revision, for all watches
//
// Each reader checks its member in three ways. It requires a leader. It requests progress on its own stream, and leaves a member that is
// silent for [Options.IdleTimeout]. And every [Options.ProbeInterval], the client probes: it learns the cluster's revision from a
// linearizable read of single keys. A member whose progress does not reach that revision in time is late. The reader leaves a late member
// at once if the other reader is behind too, and otherwise after about the idle timeout. A member that was left for being silent or late is
// avoided for [Options.Quarantine], as long as there are other members.
//
// A reader that moves resumes where it was. It rereads its keys only after a compaction, after a restore from a backup
// ([Snapshot.History]), if the two readers disagree, or after 30 s without etcd, which may hide a restore.
//
// Other members are discovered from the cluster's member list, unless [Options.WithoutSync] is set. On each new connection, the server must
// report the cluster's id before it is sent a password. It must then return known writes, and again with each probe. Another cluster, or a
// restored one, is followed at once if a majority of the configured endpoints lead to it. Fewer are enough once the old cluster has
// completed no linearizable read for 30 s, unless they led elsewhere while it still did.
//
// A server at a discovered address must be the listed member, and is never contacted in plaintext if every configured endpoint uses TLS.
// Behind a load balancer, one endpoint may lead to several members, so it is redialed at intervals if a watch has nowhere else to go.
// etcd's gRPC proxy ignores progress requests, and some versions crash on them. A reader detects the proxy when it starts, and then trusts
// it as a plain watch does.
//
// All watches of a Client share its connections, with one client per member, and its member list, which is read from the
// cluster. The Client waits only on channels, timers and contexts, and holds no lock while it waits, so it also runs in a
// testing/synctest bubble.
package guard
