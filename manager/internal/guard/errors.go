package guard

import (
	"errors"
	"fmt"
	"strings"
	"time"

	"go.uber.org/zap"
)

var (
	// ErrClosed is returned by the methods of a closed client.
	ErrClosed = errors.New("client is closed")
	// ErrPending is a snapshot's error until the cluster answers or something fails.
	ErrPending = errors.New("cluster has not answered yet")
	// ErrUnproven means that the watch still gets responses, but no member has answered a probe in time. The limit, counted from when the
	// probe was due, is the idle timeout, or the keepalive time plus timeout if that is shorter. The cluster may have lost its quorum, or
	// the client may be able to reach only a hung member. Time spent reading a snapshot or switching members counts toward the limit. A
	// watch that is behind because its network link is congested gets this error without waiting for the limit.
	ErrUnproven = errors.New("no member confirms that the watch is complete")
	// ErrRevisionWentBack suggests that the cluster was restored from a backup: a member returned a revision older than one already seen,
	// returned keys that contradict the known keys, or belongs to another cluster. Its response is used only once a majority of the
	// configured endpoints agree, or the old cluster has been down for 30 s. [Snapshot.History] then increases.
	ErrRevisionWentBack = errors.New("revision went back")
)

// Where says where an error happened, and how long the failed operation took.
type Where struct {
	// Cluster is the name from [Config.Cluster], if any.
	Cluster  string
	Endpoint string
	// Key is the affected key or key prefix, if any.
	Key     string
	Elapsed time.Duration
}

func (w Where) String() string {
	var parts []string
	for _, part := range []struct{ name, value string }{{"cluster", w.Cluster}, {"endpoint", w.Endpoint}, {"key", w.Key}} {
		if part.value != "" {
			parts = append(parts, fmt.Sprintf("%s %q", part.name, part.value))
		}
	}
	return strings.Join(append(parts, fmt.Sprintf("after %v", w.Elapsed)), ", ")
}

// place returns the Where of an error. Every error with a Where has this method.
func (w Where) place() Where { return w }

// Fields returns w as log fields. It omits the cluster, which the logger adds.
func (w Where) Fields(more ...zap.Field) []zap.Field {
	return append([]zap.Field{
		zap.String("endpoint", w.Endpoint), zap.String("key", w.Key), zap.Duration("elapsed", w.Elapsed),
	}, more...)
}

// FieldsOf returns the log fields for an error. It uses the error's own Where if it has one, and w otherwise.
func (w Where) FieldsOf(err error, more ...zap.Field) []zap.Field {
	var located interface{ place() Where }
	if errors.As(err, &located) {
		w = located.place()
	}
	return w.Fields(append(more, zap.Error(err))...)
}

// OpError is a failed operation on a member: a read, a watch that could not be created or broke, or a lease request.
type OpError struct {
	Where
	Op  string
	Err error
}

func (e *OpError) Error() string { return fmt.Sprintf("%s (%v): %v", e.Op, e.Where, e.Err) }

func (e *OpError) Unwrap() error { return e.Err }

// IdleTimeoutError means that a watch received nothing from its member, not even progress, for the idle timeout. Elapsed is how long the
// member was silent.
type IdleTimeoutError struct {
	Where
	// Idle is the idle timeout.
	Idle time.Duration
}

func (e *IdleTimeoutError) Error() string {
	return fmt.Sprintf("watch is silent, idle timeout %v (%v)", e.Idle, e.Where)
}

// IdleTimeout returns the idle timeout that expired.
func (e *IdleTimeoutError) IdleTimeout() time.Duration { return e.Idle }

// StaleError means that a watched member did not reach the revision of a linearizable read in time. Elapsed counts from the moment that
// read was sent.
type StaleError struct {
	Where
	// Witness is the endpoint of the member that served the read.
	Witness string
	// Seen is the revision up to which the watch had delivered, Shown the revision that it should have reached.
	Seen, Shown int64
}

func (e *StaleError) Error() string {
	return fmt.Sprintf("watch is stale at revision %d, %q showed %d (%v)", e.Seen, e.Witness, e.Shown, e.Where)
}

// CompactedError means that a watch could not resume because its revision was compacted. The watch reads the keys again.
type CompactedError struct {
	Where
	// Wanted is the first revision that was requested, Compacted the cluster's compact revision.
	Wanted, Compacted int64
}

func (e *CompactedError) Error() string {
	return fmt.Sprintf("revision %d is compacted, history starts after %d (%v)", e.Wanted, e.Compacted, e.Where)
}

// EndpointError says what is wrong with an endpoint of a [Config], or with the list of them.
type EndpointError struct {
	// Endpoint is empty when the list as a whole is wrong.
	Endpoint string
	Reason   string
}

func (e *EndpointError) Error() string {
	if e.Endpoint == "" {
		return "endpoints: " + e.Reason
	}
	return fmt.Sprintf("endpoint %q: %s", e.Endpoint, e.Reason)
}
