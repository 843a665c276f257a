package fault_test

import (
	"fmt"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/harness/fault"
	"github.com/stormwatch/stormwatch/harness/internal/etcd/cluster"
)

// diskEffects covers faults in a member's disk, and faults in how a member applies committed entries.
func diskEffects() []effect {
	return []effect{
		{"HangDisk on the leader causes an election that the old leader does not notice", func(b *fixture) {
			old := b.alpha.Leader()
			hang := b.inject(fault.HangDisk(old), fmt.Sprintf("HangDisk(%s)", old))
			b.awaitNewLeader(old)
			require.True(b.t, old.Status().Leads())
			hang.Heal()
			b.awaitOneLeader()
		}},
		{"a slow disk slows writes and keeps the leader", func(b *fixture) {
			leader := b.alpha.Leader()
			c := b.client(leader)
			delay := b.Timing().Heartbeat
			slow := b.inject(fault.SlowDisk(leader, delay), fmt.Sprintf("SlowDisk(%s, %v)", leader, delay))
			b.await(func() bool {
				took, err := b.put(c)
				require.NoError(b.t, err)
				return took >= delay
			}, "writes are not slower")
			slow.Heal()
			b.awaitFastWrites(c, delay)
			require.Equal(b.t, leader, b.alpha.Leader())
		}},
		{"a failed write ends the member, and its data are good", func(b *fixture) {
			m := b.alpha.Leader()
			c := b.client(m)
			_, err := b.put(c)
			require.NoError(b.t, err)
			fail := b.inject(fault.FailDisk(m), fmt.Sprintf("FailDisk(%s)", m))
			require.False(b.t, m.Status().Up)
			b.await(func() bool { return b.alpha.Leader() != m }, "no other leader")
			require.False(b.t, m.Status().Up, "nobody starts it")
			fail.Heal()
			require.True(b.t, m.Status().Up)
			b.awaitOneLeader()
			require.Equal(b.t, "v", b.value(b.client(m)))
			b.awaitWritable(b.client(m))
		}},
		{"a hung apply stops events and not the rest", func(b *fixture) {
			leader, follower := b.alpha.Leader(), b.alpha.Followers()[0]
			watch := b.openWatch(follower)
			hang := b.inject(fault.HangApply(follower), fmt.Sprintf("HangApply(%s)", follower))
			_, err := b.put(b.client(leader))
			require.NoError(b.t, err)
			watch.requireSilent("the follower applied it")
			require.Equal(b.t, leader, b.alpha.Leader())
			hang.Heal()
			watch.requireEvent()
		}},
		{"a follower under a mild SlowApply still delivers events", func(b *fixture) {
			leader, follower := b.alpha.Leader(), b.alpha.Followers()[0]
			watch := b.openWatch(follower)
			// The workload commits several entries per load interval, so a delay of a tenth of that interval still lets the member keep up.
			delay := b.Timing().Load / 10
			b.inject(fault.SlowApply(follower, delay), fmt.Sprintf("SlowApply(%s, %v)", follower, delay)).RequireSteady(b.alpha)
			_, err := b.put(b.client(leader))
			require.NoError(b.t, err)
			watch.requireEvent()
		}},
		{"a slow apply delays the answer to a write", func(b *fixture) {
			follower := b.alpha.Followers()[0]
			c := b.client(follower)
			delay := b.Timing().Heartbeat
			slow := b.inject(fault.SlowApply(follower, delay), fmt.Sprintf("SlowApply(%s, %v)", follower, delay))
			b.await(func() bool {
				took, _ := b.put(c) // a member answers a write once it has applied it
				return took >= delay/2
			}, "entries are applied as before")
			slow.Heal()
			b.awaitFastWrites(c, delay/2)
		}},
	}
}

// idleDiskEffects covers disk faults on a member that has nothing to write. These cases need a workload that writes nothing after
// stopWrites.
func idleDiskEffects() []effect {
	return []effect{
		{"a member survives a FailDisk that is healed before the next write", func(b *fixture) {
			b.stopWrites()
			m := b.alpha.Followers()[0]
			fail := b.inject(fault.FailDisk(m), fmt.Sprintf("FailDisk(%s)", m))
			require.True(b.t, m.Status().Up, "it had nothing to write")
			fail.Heal()
			b.awaitWritable(b.client(m))
			require.True(b.t, m.Status().Up)
		}},
		{"a disk is also repaired while another fault slows it", func(b *fixture) {
			b.stopWrites()
			m := b.alpha.Followers()[0]
			b.Inject(fault.SlowDisk(m, b.Timing().Heartbeat/10))
			fail := b.Inject(fault.FailDisk(m))
			require.True(b.t, m.Status().Up, "it had nothing to write")
			fail.Heal()
			c := b.client(m)
			b.awaitWritable(c)
			// A member may answer a write before it has saved the write, but it answers a read only afterwards. So this read waits for the
			// disk.
			b.value(c)
			require.True(b.t, m.Status().Up)
		}},
		{"a member that starts while its disk fails dies again, until the heal", func(b *fixture) {
			b.stopWrites()
			m := b.alpha.Followers()[0]
			fail := b.Inject(fault.FailDisk(m))
			kill := b.Inject(fault.Kill(m))
			b.Inject(fault.WipeAndRejoin(m)) // FailDisk also applies to the member's new disk
			b.await((*cluster.Member)(m).Died, "it has written its data")
			kill.Heal()
			require.False(b.t, m.Status().Up)
			fail.Heal()
			b.awaitOneLeader()
			b.awaitWritable(b.client(m))
		}},
		{"healing FailDisk does not restart a member that Kill has stopped", func(b *fixture) {
			b.stopWrites()
			m := b.alpha.Followers()[0]
			fail := b.Inject(fault.FailDisk(m))
			kill := b.Inject(fault.Kill(m))
			fail.Heal()
			require.False(b.t, m.Status().Up)
			kill.Heal()
			require.True(b.t, m.Status().Up)
		}},
	}
}
