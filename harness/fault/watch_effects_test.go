package fault_test

import (
	"context"
	"fmt"
	"time"

	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/fault"
)

// watchEffects covers faults inside a watch.
func watchEffects() []effect {
	return []effect{
		{"DropProgress drops progress responses and still delivers events", func(b *fixture) {
			b.requireProgressDropped(fault.DropProgress, "DropProgress")
		}},
		{"DropProgressRequests leaves progress requests unanswered and still delivers events", func(b *fixture) {
			b.requireProgressDropped(fault.DropProgressRequests, "DropProgressRequests")
		}},
		{"WithholdEvents lets progress through and delivers the events in order after the heal", func(b *fixture) {
			m := b.alpha.Leader()
			watch := b.openWatch(m)
			withhold := b.inject(fault.WithholdEvents(m), fmt.Sprintf("WithholdEvents(%s)", m))
			for range 3 {
				_, err := b.put(watch.client)
				require.NoError(b.t, err)
			}
			watch.requireProgress()
			withhold.Heal()
			for range 3 {
				watch.requireEvent()
			}
		}},
		{"SilenceWatch holds back the events of only one of two watches on a stream", func(b *fixture) {
			b.stopWrites()
			m := b.alpha.Leader()
			healthy := b.openWatch(m)
			silent := &watch{fixture: b, client: healthy.client, ctx: healthy.ctx, channel: healthy.client.Watch(healthy.ctx, "/test/2")}
			silence := b.inject(fault.SilenceWatch(m), fmt.Sprintf("SilenceWatch(%s)", m))
			_, err := healthy.client.Put(healthy.ctx, "/test/2", "v")
			require.NoError(b.t, err)
			_, err = b.put(healthy.client)
			require.NoError(b.t, err)
			healthy.requireEvent()
			silent.requireSilent("an event came")
			silence.Heal()
			silent.requireEvent()
		}},
		{"a watch whose creation is dropped never begins, and open ones continue", func(b *fixture) {
			m := b.alpha.Leader()
			open := b.openWatch(m)
			drop := b.inject(fault.DropWatchCreate(m), fmt.Sprintf("DropWatchCreate(%s)", m))
			ctx, cancel := context.WithTimeout(context.Background(), b.limit())
			defer cancel()
			// Watch blocks until the member has answered.
			_, created := <-b.client(m).Watch(ctx, "/test", clientv3.WithCreatedNotify())
			require.False(b.t, created)
			require.ErrorIs(b.t, ctx.Err(), context.DeadlineExceeded)
			_, err := b.put(open.client)
			require.NoError(b.t, err)
			open.requireEvent()
			drop.Heal()
			b.openWatch(m)
		}},
		{"DelayWatch delays the event of a put", func(b *fixture) {
			m := b.alpha.Leader()
			watch := b.openWatch(m)
			delay := b.Timing().Heartbeat
			b.inject(fault.DelayWatch(m, delay), fmt.Sprintf("DelayWatch(%s, %v)", m, delay))
			_, err := b.put(watch.client)
			require.NoError(b.t, err)
			began := time.Now()
			watch.requireEvent()
			require.Greater(b.t, time.Since(began), delay/2)
		}},
		{"healing a long DelayWatch releases all delayed events", func(b *fixture) {
			const events = 3
			m := b.alpha.Leader()
			watch := b.openWatch(m)
			// This second, short delay keeps the failpoint enabled after the long delay is healed.
			b.inject(fault.DelayWatch(m, time.Millisecond), fmt.Sprintf("DelayWatch(%s, 1ms)", m))
			long := b.inject(fault.DelayWatch(m, time.Hour), fmt.Sprintf("DelayWatch(%s, 1h0m0s)", m))
			for range events {
				_, err := b.put(watch.client)
				require.NoError(b.t, err)
			}
			watch.requireSilent("an event was not delayed")

			long.Heal()
			for range events {
				watch.requireEvent()
			}
		}},
	}
}

// requireProgressDropped requires that a watch on a member gets events but no progress until the fault is healed.
func (fx *fixture) requireProgressDropped(drop func(harness.Referrer) fault.Fault, name string) {
	m := fx.alpha.Leader()
	watch := fx.openWatch(m)
	injection := fx.inject(drop(m), fmt.Sprintf("%s(%s)", name, m))
	require.NoError(fx.t, watch.client.RequestProgress(watch.ctx))
	watch.requireSilent("progress was answered")
	_, err := fx.put(watch.client)
	require.NoError(fx.t, err)
	watch.requireEvent()
	injection.Heal()
	watch.requireProgress()
}
