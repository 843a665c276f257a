package fidelity

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/fault"
	"github.com/stormwatch/stormwatch/internal/testutil"
	"github.com/stormwatch/stormwatch/internal/testutil/plainetcd"
)

const (
	// defragmentTime is how long a defragmentation lasts. It is long enough for the test to observe all requests meanwhile.
	defragmentTime = 2 * time.Minute
	quota          = 1 << 20
)

// operation is something that happens to a real etcd, such as a SIGKILL, together with the fault that imitates it.
type operation struct {
	name    string
	options plainetcd.Options
	do      func(*testing.T, *realCluster) // applies the operation, and blocks until it has taken effect

	// Exactly one of memberFault and clusterFault is set.
	memberFault  func(harness.Referrer) fault.Fault
	clusterFault func(*harness.Cluster) fault.Fault

	deposes    bool // whether the operation causes an election when it hits the leader
	idle       bool // whether the test writes nothing during the operation
	leaderless bool
}

var (
	slowDefragment = plainetcd.Options{DefragmentDelay: defragmentTime}

	operations = []operation{
		{name: "defragmentation", do: defragment, memberFault: defragmentFault, options: slowDefragment},
		{name: "idle defragmentation", do: defragment, memberFault: defragmentFault, options: slowDefragment, idle: true},
		// The fault for a SIGTERM is Restart. The test uses Kill, which is the first half of Restart, because the member's new start would
		// race with the requests.
		{name: "SIGTERM", do: terminate, memberFault: fault.Kill},
		{name: "SIGKILL", do: kill, memberFault: fault.Kill, deposes: true},
		{name: "SIGSTOP", do: freeze, memberFault: fault.Freeze, deposes: true},
		{name: "hung log", do: hangLog, memberFault: fault.HangDisk, deposes: true},
		{name: "hung log and database", do: hangDatabase, memberFault: fault.HangDisk, deposes: true},
		{name: "removal", do: remove, memberFault: fault.RemoveMember, deposes: true},
		{name: "compaction", do: compact, clusterFault: fault.Compact},
		{name: "lost quorum", do: killFollowers, clusterFault: fault.LoseQuorum, leaderless: true},
		{name: "full database", do: fill, clusterFault: fault.Alarm, options: plainetcd.Options{Quota: quota}},
	}
)

func (o operation) targets() []target {
	if o.clusterFault != nil {
		return []target{wholeCluster}
	}
	return []target{leader, follower}
}

func (o operation) fault(m *harness.Member) fault.Fault {
	if o.clusterFault != nil {
		return o.clusterFault(m.Cluster())
	}
	return o.memberFault(m)
}

func defragmentFault(m harness.Referrer) fault.Fault { return fault.Defragment(m, defragmentTime) }

func defragment(t *testing.T, c *realCluster) {
	lockDatabase(t, c.here, func(c *client) error { return errorOf(c.maintenance.Defragment(c.ctx, &pb.DefragmentRequest{})) })
}

func terminate(t *testing.T, c *realCluster) {
	c.member.BeginStop()
	c.here.await(t, serializableRead, disconnected)
}

func kill(_ *testing.T, c *realCluster) { c.member.Kill() }

func freeze(t *testing.T, c *realCluster) {
	c.member.Freeze()
	c.here.await(t, serializableRead, blocked)
}

// hangLog hangs the disk while the database has nothing to commit.
func hangLog(t *testing.T, c *realCluster) {
	require.NoError(t, commitDatabase(c.here))
	c.member.HangDisk()

	// A slow follower may receive an entry together with the news that the entry is committed. It would apply the entry, and so hang in the
	// database too. Freezing the third member keeps the entry from being committed until the log hangs.
	third := c.followers[1]
	third.Freeze()
	defer third.Resume()

	const key = "/hangs"
	go c.elsewhere.kv.Put(c.elsewhere.ctx, &pb.PutRequest{Key: []byte(key)})
	testutil.Eventually(t, "the log hangs", func() bool { return c.member.WALContains(key) })
}

// hangDatabase hangs the disk before a commit of the database, which follows each write within 100 ms.
func hangDatabase(t *testing.T, c *realCluster) {
	c.member.HangDisk()
	lockDatabase(t, c.here, commitDatabase)
}

// commitDatabase makes the member commit its database to disk. It sends a Hash request, because etcd commits before it computes the hash.
func commitDatabase(c *client) error { return errorOf(c.maintenance.Hash(c.ctx, &pb.HashRequest{})) }

func lockDatabase(t *testing.T, c *client, lock request) { require.Equal(t, blocked, c.try(lock)) }

func remove(t *testing.T, c *realCluster) {
	status, err := c.here.status()
	require.NoError(t, err)

	// Repeat the removal until etcd reports that the member is gone. etcd refuses a removal until the members have been connected for 5 s,
	// and a leader that is removed may stop before it responds.
	removal := &pb.MemberRemoveRequest{ID: status.Header.MemberId}
	c.elsewhere.await(t, func(c *client) error { return errorOf(c.cluster.MemberRemove(c.ctx, removal)) }, "member not found")
	c.here.await(t, serializableRead, disconnected)
}

func compact(t *testing.T, c *realCluster) {
	status, err := c.here.status()
	require.NoError(t, err)
	require.NoError(t, errorOf(c.here.kv.Compact(c.here.ctx, &pb.CompactionRequest{Revision: status.Header.Revision})))
}

func killFollowers(t *testing.T, c *realCluster) {
	for _, m := range c.followers {
		m.Kill()
	}

	testutil.Eventually(t, "the leader steps down", func() bool {
		status, err := c.elsewhere.status()
		return err == nil && status.Leader == 0
	})
}

func fill(t *testing.T, c *realCluster) {
	large := &pb.PutRequest{Key: put.Key, Value: make([]byte, quota/10)}
	c.here.await(t, func(c *client) error { return errorOf(c.kv.Put(c.ctx, large)) }, "mvcc: database space exceeded")
}
