package fault_test

import (
	"context"
	"fmt"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/fault"
)

// peerEffects covers faults between members.
func peerEffects() []effect {
	return []effect{
		{"isolating the leader makes the others elect a new one", func(b *fixture) {
			old := b.alpha.Leader()
			b.requireLeaderReplaced(old, fault.Isolate(old), fmt.Sprintf("Isolate(%s)", old))
		}},
		{"partitioning the leader from its followers makes them elect a new one", func(b *fixture) {
			old, others := b.alpha.Leader(), b.alpha.Followers()
			b.requireLeaderReplaced(old, fault.Partition(referrers(old), referrers(others...)),
				fmt.Sprintf("Partition([%s], [%s %s])", old, others[0], others[1]))
		}},
		{"dropping only the messages from the leader makes the others elect a new one", func(b *fixture) {
			old, others := b.alpha.Leader(), b.alpha.Followers()
			b.requireLeaderReplaced(old, fault.PartitionOneWay(referrers(old), referrers(others...)),
				fmt.Sprintf("PartitionOneWay([%s], [%s %s])", old, others[0], others[1]))
		}},
		{"a Partition stays active when an overlapping Isolate is healed", func(b *fixture) {
			leader, others := b.alpha.Leader(), b.alpha.Followers()
			isolate := b.Inject(fault.Isolate(leader))
			cut := b.Inject(fault.Partition(referrers(leader), referrers(others...)))
			isolate.Heal()
			b.awaitNewLeader(leader)
			b.Sleep(2 * b.Timing().Election)
			require.Zero(b.t, leader.Status().Leader, "the partition was healed with the isolation")
			cut.Heal()
			b.awaitOneLeader()
		}},
		{"a leader that is isolated while a peer is down stays cut off when that peer is back", func(b *fixture) {
			leader := b.alpha.Leader()
			kill := b.Inject(fault.Kill(b.alpha.Followers()[0]))
			isolate := b.Inject(fault.Isolate(leader))
			kill.Heal()
			b.awaitNewLeader(leader)
			b.Sleep(2 * b.Timing().Election)
			require.Zero(b.t, leader.Status().Leader, "the restarted peer has reached the isolated member")
			isolate.Heal()
			b.awaitOneLeader()
		}},
		{"a slow link delays commits and keeps the leader", func(b *fixture) {
			leader := b.alpha.Leader()
			delay := b.Timing().Heartbeat / 2
			b.inject(fault.SlowLink(leader, delay, delay/2),
				fmt.Sprintf("SlowLink(%s, %v, %v)", leader, delay, delay/2)).RequireSteady(b.alpha)
			direct, err := leader.Direct() // the direct client bypasses the slow client link, so only the peer links add delay
			require.NoError(b.t, err)
			took, err := b.put(direct.Client)
			require.NoError(b.t, err)
			require.GreaterOrEqual(b.t, took, 2*delay, "to a peer and back")
			require.Equal(b.t, leader, b.alpha.Leader())
		}},
		{"Freeze on the leader causes an election and blocks its clients", func(b *fixture) {
			old := b.alpha.Leader()
			c := b.client(old)
			_, err := b.put(c)
			require.NoError(b.t, err)
			freeze := b.inject(fault.Freeze(old), fmt.Sprintf("Freeze(%s)", old))
			b.awaitNewLeader(old)
			_, err = b.put(c)
			require.ErrorIs(b.t, err, context.DeadlineExceeded)
			freeze.Heal()
			b.awaitOneLeader()
			b.awaitWritable(c)
		}},
	}
}

// requireLeaderReplaced injects a fault, and requires that the other members elect a leader to replace old. It then heals the fault, and
// requires that all members agree on one leader.
func (fx *fixture) requireLeaderReplaced(old *harness.Member, f harness.Fault, text string) {
	fx.t.Helper()
	cut := fx.inject(f, text)
	fx.awaitNewLeader(old)
	cut.Heal()
	fx.awaitOneLeader()
}

func referrers(members ...*harness.Member) []harness.Referrer {
	list := make([]harness.Referrer, len(members))
	for i, m := range members {
		list[i] = m
	}
	return list
}
