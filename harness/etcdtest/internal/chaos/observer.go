package chaos

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
)

// Observer gives package contract the access to a run that an ordinary Chaos test does not need. It records what the clients have done and
// which faults have reached them, injects the faults that a promise's test requests, and collects the [Observations]. It is safe for
// concurrent use.
//
// A run calls only the hooks at the end of this file, which do nothing if it has no observer.
type Observer struct {
	Ledger *Ledger

	run *Run

	// The run's mu guards these.
	observations  Observations
	faults        []string // the names of all faults that have begun, planned or scripted
	exposures     []*exposure
	requestFailed bool
	batched       bool
	lastUse       *message // the last request about keys or leases
	turns         *turns   // nil until Interleave
	afterPages    []func()
}

// exposure is a period in which a fault affected the client with the given number, or all clients if the number is zero.
type exposure struct {
	period
	number int
}

// Observe attaches a new observer to a run that has not begun, and returns the observer.
func Observe(r *Run) *Observer {
	r.observer = &Observer{Ledger: newLedger(), run: r}
	return r.observer
}

// DialOption returns the interceptor that feeds the Ledger, and implements [Observer.Interleave] and [Observer.AfterPage]. It must come
// before [Run.DialOptions].
func (o *Observer) DialOption() grpc.DialOption {
	return grpc.WithChainUnaryInterceptor(o.intercept)
}

func (o *Observer) intercept(
	ctx context.Context, method string, body, response any, cc *grpc.ClientConn, invoke grpc.UnaryInvoker, options ...grpc.CallOption,
) error {
	from, ok := o.run.locate(cc, method)
	if !ok {
		return invoke(ctx, method, body, response, cc, options...)
	}

	o.awaitTurn()
	ranges := o.Ledger.noteRequest(from.number, body)
	if err := invoke(ctx, method, body, response, cc, options...); err != nil {
		return err
	}
	o.Ledger.noteResponse(from.number, ranges, response)
	o.notePage(response)
	return nil
}

// History is what has happened in a run so far.
type History struct {
	// Faults has the name of each fault that has begun, planned or scripted.
	Faults        []string
	LeaseLost     bool
	RequestFailed bool
	// LeaseLosses has one number for each client that has lost leases to a fault: how often that happened. It is sorted.
	LeaseLosses []int
	// LeaseRanOut is true if a lease has expired because it was neither renewed nor revoked in time.
	LeaseRanOut bool
	// Batched is true if a watch has had several events in one response.
	Batched bool
}

// History returns what has happened so far.
func (o *Observer) History() History {
	r := o.run
	r.mu.Lock()
	defer r.mu.Unlock()
	r.expireLeases()
	return History{
		Faults: slices.Clone(o.faults), LeaseLost: r.leases.lost, LeaseRanOut: r.leases.ranOut,
		RequestFailed: o.requestFailed, Batched: o.batched, LeaseLosses: slices.Sorted(maps.Values(r.leases.losses)),
	}
}

// LastFault returns when a fault last affected a client. It returns the present time while such a fault is active, and zero if there was
// none.
func (o *Observer) LastFault(number int) (last time.Time) {
	o.run.mu.Lock()
	defer o.run.mu.Unlock()
	for _, e := range o.exposures {
		if e.number == 0 || e.number == number {
			last = later(last, cmp.Or(e.to, time.Now()))
		}
	}
	return last
}

// onFault is called when a fault begins. The caller holds the run's mu.
func (o *Observer) onFault(k *kind) {
	if o != nil {
		o.faults = append(o.faults, k.name)
	}
}

// onExposure records that a fault affects the client with the given number, or all clients if the number is zero, until end is called.
func (o *Observer) onExposure(number int) (end func()) {
	if o == nil {
		return func() {}
	}

	o.NoteTrigger(Faulted)
	e := &exposure{period{from: time.Now()}, number}
	o.run.locked(func() { o.exposures = append(o.exposures, e) })
	return func() { o.run.locked(func() { e.to = time.Now() }) }
}

// onRequest is called before a request is sent. The caller holds the run's mu.
func (o *Observer) onRequest(m *message) {
	if o == nil {
		return
	}
	if m.key != "" || m.is(writes) {
		o.lastUse = m
	}
}

// onError is called when a unary request has failed.
func (o *Observer) onError() {
	if o != nil {
		o.run.locked(func() { o.requestFailed = true })
	}
}

// onWatchResponse is called before a client gets a response of a watch.
func (o *Observer) onWatchResponse(response *pb.WatchResponse) {
	if o != nil && len(response.GetEvents()) > 1 {
		o.run.locked(func() { o.batched = true })
	}
}

// snapshot returns a copy of the observations. The caller holds the run's mu.
func (o *Observer) snapshot() Observations {
	if o == nil {
		return Observations{}
	}

	all := o.observations
	all.Waived = slices.Clone(all.Waived)
	all.Violations = slices.Clone(all.Violations)
	all.Remarks = slices.Clone(all.Remarks)
	return all
}
