package guard

import (
	"cmp"
	"errors"
	"fmt"
	"time"
)

// Options configure a client's watches. A zero field means its default.
type Options struct {
	// ProgressInterval is how often a watch requests progress from its member. Default 3 s, so that a healthy member of a quiet cluster
	// answers several times within IdleTimeout.
	ProgressInterval time.Duration
	// IdleTimeout is how long a member may be silent before a watch leaves it. Default 10 s, so that one lost answer causes no move.
	IdleTimeout time.Duration
	// FailWaitOnIdle makes a wait for a checkpoint in package manager/tidb fail after IdleTimeout without a response on its watch. The
	// watch itself continues as usual.
	FailWaitOnIdle bool
	// WithoutProbe turns the freshness probe off. Then a watch does not notice a leader with a hung disk, which keeps answering progress
	// requests. It stays on that leader, and depends on its other stream.
	WithoutProbe bool
	// ProbeInterval is how often the cluster's revision is read, linearizably and preferably through a member that is not watched. One
	// probe serves all watches of a cluster, and at most one is in flight. Default 1 s.
	ProbeInterval time.Duration
	// ProbeTimeout is the timeout for a probe. Default 1 s: the other member may be the broken one, and must not hold up the next probe.
	ProbeTimeout time.Duration
	// ProbeGrace decides when a watched member is late. After a probe, the member has twice this time to report that it has reached the
	// probe's revision. Twice the time that the probe took is added, since the report travels over a similar link. Default 300 ms.
	//
	// While all members are late, the grace doubles with each switch of members, up to IdleTimeout. It is reset once the watch has not
	// been late for the duration of Quarantine.
	//
	// A watch that is behind stays on its member while data is queued on its link, and is unhealthy until it has caught up. A link that
	// delivers less than 8 kB in ProbeGrace looks like a late member.
	ProbeGrace time.Duration
	// Quarantine is how long a stale or silent member is avoided while there are others. Default 30 s. A stale member still accepts
	// connections, and the watch must not return to it at once.
	Quarantine time.Duration

	// Escalation limits how far RequestTimeout and CreateTimeout grow while attaching to a member: after n timeouts in a row, the next
	// attempt gets n+1 times as long, up to this factor. Default 1: timeouts do not grow.
	Escalation int
	// RequestTimeout is the timeout for reading the member list, for one page of a snapshot, and for each step of checking a new
	// connection. Pages shrink after a timeout. Default 2 s.
	RequestTimeout time.Duration
	// CreateTimeout is the timeout for creating a watch. clientv3 alone would wait indefinitely. Default 2 s.
	CreateTimeout time.Duration
	// BackoffBase is the pause after every member has been tried once without success. It doubles each round, up to BackoffCap, and varies
	// by 10 %. The cap limits how late a recovered cluster is noticed. A restored connection ends the pause, unless the watch expects a
	// large read. Defaults 100 ms and 3 s.
	BackoffBase, BackoffCap time.Duration
	// SyncInterval is how often the member list is read, and how often a member that gets no probes is checked. Default 30 s.
	SyncInterval time.Duration
	// WithoutSync uses the configured endpoints only, and never reads the member list, as clientv3 does by default.
	WithoutSync bool

	// DialTimeout is the timeout for a login, which continues in the background if the request that needs it gives up. Default 5 s. It
	// does not limit connecting, which is limited by the timeout of the request that needs the connection.
	// Package manager also uses it as the timeout for the TLS handshake with an HTTPS server.
	DialTimeout time.Duration
	// KeepAliveTime is how long a connection with an active stream or request may be silent before it is pinged, and KeepAliveTimeout how
	// long the answer may take. gRPC raises a KeepAliveTime under 10 s to 10 s. A connection without a stream or request is never pinged:
	// etcd answers such pings with GOAWAY too_many_pings, after which gRPC pings half as often. If such a connection is broken, the next
	// request on it times out. Defaults 10 s and 3 s.
	KeepAliveTime, KeepAliveTimeout time.Duration
}

// Complete returns the options with defaults for zero fields, or an error that lists every problem with them.
func (o Options) Complete() (Options, error) {
	var errs []error
	errorf := func(format string, args ...any) { errs = append(errs, fmt.Errorf(format, args...)) }
	for _, d := range []struct {
		name   string
		field  *time.Duration
		preset time.Duration
	}{
		{"progress interval", &o.ProgressInterval, 3 * time.Second},
		{"idle timeout", &o.IdleTimeout, 10 * time.Second},
		{"probe interval", &o.ProbeInterval, time.Second},
		{"probe timeout", &o.ProbeTimeout, time.Second},
		{"probe grace", &o.ProbeGrace, 300 * time.Millisecond},
		{"quarantine", &o.Quarantine, 30 * time.Second},
		{"request timeout", &o.RequestTimeout, 2 * time.Second},
		{"create timeout", &o.CreateTimeout, 2 * time.Second},
		{"backoff base", &o.BackoffBase, 100 * time.Millisecond},
		{"backoff cap", &o.BackoffCap, 3 * time.Second},
		{"sync interval", &o.SyncInterval, 30 * time.Second},
		{"dial timeout", &o.DialTimeout, 5 * time.Second},
		{"keepalive time", &o.KeepAliveTime, 10 * time.Second},
		{"keepalive timeout", &o.KeepAliveTimeout, 3 * time.Second},
	} {
		*d.field = cmp.Or(*d.field, d.preset)
		if *d.field < 0 {
			errorf("%s is negative: %v", d.name, *d.field)
		}
	}
	o.Escalation = cmp.Or(o.Escalation, 1)
	if o.ProgressInterval >= o.IdleTimeout {
		errorf("progress interval %v must be shorter than idle timeout %v, or a healthy watch looks silent",
			o.ProgressInterval, o.IdleTimeout)
	}
	if o.Escalation < 1 {
		errorf("escalation must be at least 1, not %d", o.Escalation)
	}
	if o.BackoffBase > o.BackoffCap {
		errorf("backoff base %v must not exceed backoff cap %v", o.BackoffBase, o.BackoffCap)
	}
	return o, errors.Join(errs...)
}

// ProofInterval returns how often a healthy watch of a quiet prefix learns that it is up to date. The options must be complete.
func (o Options) ProofInterval() time.Duration {
	if o.WithoutProbe {
		return o.ProgressInterval
	}
	return o.ProbeInterval
}

// unprovenAfter returns how long after the last answered probe a watch becomes unproven. It includes the wait until the next probe is due.
func (o Options) unprovenAfter() time.Duration { return o.ProbeInterval + o.maxSilence() }

// maxSilence returns how long to tolerate getting no response: the limit for a watch or for a connection, whichever is shorter.
func (o Options) maxSilence() time.Duration {
	return min(o.IdleTimeout, o.KeepAliveTime+o.KeepAliveTimeout)
}

// longestRequest returns the longest timeout that a request can get.
func (o Options) longestRequest() time.Duration {
	return o.RequestTimeout * time.Duration(o.Escalation)
}
