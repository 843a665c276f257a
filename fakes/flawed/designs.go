package flawed

import (
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc"
	"google.golang.org/grpc/backoff"

	"github.com/stormwatch/stormwatch/harness/bound"
)

// design is the base on which a flawed manager is built. traits returns its behaviour for a given timing, and intervals returns which of
// the harness's suggested intervals it uses.
type design struct {
	traits    func(bound.Timing) traits
	intervals func(suggested bound.Manager) bound.Manager
}

// sound is the design of a correct manager. It has everything that one needs, except that it never reads the member list.
var sound = design{
	traits: func(t bound.Timing) traits {
		return traits{
			client: dialConfig(t.BackoffCap), eachMember: true, requireLeader: true, resume: true,
			progress: t.ProgressInterval, idle: t.IdleTimeout, request: t.RequestTimeout,
			// The pause stays well below BackoffCap, so that one more failed attempt and pause still fit within it.
			retry: t.Heartbeat, maxRetry: t.BackoffCap / 3,
			probe: t.ProbeInterval, probeTimeout: t.ProbeTimeout, probeGrace: t.ProbeGrace, quarantine: 3 * t.IdleTimeout,
			register: t.Refresh, leaseTTL: t.LeaseTTL,
		}
	},
	intervals: func(suggested bound.Manager) bound.Manager {
		suggested.Sync = 0
		return suggested
	},
}

// plain reads and watches with default client settings.
var plain = design{
	traits: func(t bound.Timing) traits {
		return traits{retry: t.BackoffCap, mistakes: mistakes{fromNext: true, trustsProgress: true}}
	},
	intervals: func(bound.Manager) bound.Manager { return bound.Manager{} },
}

// guarded requires a leader, requests progress, and replaces a watch that is silent for the idle timeout, as the merged TiDB change does.
// It has no freshness probe, so it stays forever on a member that answers progress requests but sends no events.
var guarded = design{
	traits: func(t bound.Timing) traits {
		return traits{
			client: dialConfig(t.BackoffCap), requireLeader: true, progress: t.ProgressInterval, idle: t.IdleTimeout,
			request: t.RequestTimeout, retry: t.BackoffCap, mistakes: mistakes{fromNext: true, trustsProgress: true},
		}
	},
	intervals: func(suggested bound.Manager) bound.Manager {
		return bound.Manager{
			ProgressInterval: suggested.ProgressInterval, IdleTimeout: suggested.IdleTimeout,
			RequestTimeout: suggested.RequestTimeout, BackoffCap: suggested.BackoffCap,
		}
	},
}

// polling reads instead of watching, linearizably and with a timeout. Its client chooses the member of each read, so reads through a member
// that does not answer fail repeatedly.
var polling = design{
	traits: func(t bound.Timing) traits {
		return traits{client: dialConfig(t.BackoffCap), poll: t.Poll, request: t.RequestTimeout, maxRetry: t.BackoffCap}
	},
	intervals: func(suggested bound.Manager) bound.Manager {
		return bound.Manager{
			Poll: suggested.ProgressInterval, RequestTimeout: suggested.RequestTimeout, BackoffCap: suggested.BackoffCap,
		}
	},
}

// brTiming is the timing of the merged TiDB change (#69047). It is the same on every engine, so it is only practical in virtual time.
func brTiming(own *bound.Manager) {
	*own = bound.Manager{
		ProgressInterval: 30 * time.Second, IdleTimeout: 90 * time.Second, RequestTimeout: 5 * time.Second, BackoffCap: 3 * time.Second,
	}
}

// withoutProbe disables the probe, which compares the watch with reads through other members. The probe would make up for some mistakes,
// and so hide them.
func withoutProbe(own *bound.Manager) { own.ProbeInterval, own.ProbeTimeout, own.ProbeGrace = 0, 0, 0 }

// withDefaultBackoff restores gRPC's default pauses between dials.
func withDefaultBackoff(client func(*clientv3.Config)) func(*clientv3.Config) {
	return func(c *clientv3.Config) {
		client(c)
		c.DialOptions = append(c.DialOptions, grpc.WithConnectParams(grpc.ConnectParams{Backoff: backoff.DefaultConfig}))
	}
}

// withDefaultRecvLimit applies gRPC's default message size limit, which clientv3 lifts.
func withDefaultRecvLimit(client func(*clientv3.Config)) func(*clientv3.Config) {
	return func(c *clientv3.Config) {
		client(c)
		c.MaxCallRecvMsgSize = 4 << 20
	}
}
