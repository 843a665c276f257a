package explore

import (
	"context"
	"errors"
	"path"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"github.com/stormwatch/stormwatch/harness/internal/inject/rpc"
	"github.com/stormwatch/stormwatch/harness/internal/model/request"
)

// Fault is what can go wrong at a step.
type Fault string

const (
	noFault Fault = ""
	// Refused fails the request without applying it.
	Refused Fault = "refused"
	// Lost applies the request, and answers with a timeout.
	Lost Fault = "lost"
	// Expired revokes the caller's leases before the request.
	Expired Fault = "expired"
	// Delayed answers a write with a timeout, but applies it at a later step. By default, that is after the race's last step.
	Delayed Fault = "delayed"
	// Killed simulates the caller's death: neither this request nor any later one of that caller reaches etcd.
	Killed Fault = "killed"
)

var allFaults = []Fault{Refused, Lost, Expired, Delayed, Killed}

// canHit reports whether the fault can happen to a call.
func (f Fault) canHit(c *call) bool {
	if c.late || c.conn == nil {
		return false
	}
	switch f {
	case Lost:
		return c.isWrite() && c.response != nil
	case Delayed:
		return c.isWrite() && path.Dir(c.method) == path.Dir(pb.KV_Put_FullMethodName)
	case Expired:
		return len(c.caller.allLeases()) > 0
	}
	return !c.isWatch() // clientv3 would retry a failed watch without telling the caller
}

func (c *call) isWatch() bool { return c.method == pb.Watch_Watch_FullMethodName }

func (c *call) isRenewal() bool { return c.method == pb.Lease_LeaseKeepAlive_FullMethodName }

func (c *call) describe() request.Request {
	described, _ := request.OfCall(c.method, c.request)
	return described
}

func (c *call) isWrite() bool { return c.describe().Writes() }

// chooseFault returns the fault that the plan injects into c, or noFault. r.mu must be held.
func (r *Run) chooseFault(c *call) Fault {
	var choices []string
	for _, f := range r.faults {
		if f.canHit(c) {
			choices = append(choices, string(f))
		}
	}
	i := r.cursor.choose(choices)
	if i < 0 {
		return noFault
	}

	r.faulted = true
	fault := Fault(choices[i])
	if fault == Killed {
		c.caller.diedAt = time.Now()
	}
	return fault
}

// perform sends a request with the given fault applied, and returns the error that its caller gets.
func (r *Run) perform(ctx context.Context, c *call, fault Fault, send func() error) error {
	if err := r.dropIfDead(c); err != nil {
		return err
	}

	switch fault {
	case Refused:
		return rpc.Refusal(c.describe(), c.caller.race.awaitDeadline)
	case Lost:
		return rpc.DropResponse(ctx, send)
	case Delayed:
		r.delay(c)
		return rpc.ErrDelayed
	}
	return send()
}

// delay queues a copy of a write, to be applied at a later step.
func (r *Run) delay(c *call) {
	r.mu.Lock()
	defer r.mu.Unlock()
	late := *c
	late.late = true
	late.due = time.Time{}
	late.request = proto.Clone(c.request.(proto.Message))
	late.response = proto.Clone(c.response.(proto.Message))
	c.caller.race.waiting = append(c.caller.race.waiting, &late)
}

// faultContext marks the requests that a fault sends itself, so that the interceptor lets them pass.
var faultContext = context.WithValue(context.Background(), faultKey{}, true)

type faultKey struct{}

func (r *race) applyLate(c *call) {
	err := r.Connect(c.conn).Invoke(faultContext, c.method, c.request, c.response)
	// The cluster requires authentication, and only the caller's own connection is logged in.
	if errors.Is(err, rpctypes.ErrGRPCUserEmpty) {
		err = c.conn.Invoke(faultContext, c.method, c.request, c.response)
	}
	r.run.locked(func() { c.result = request.DescribeResult(c.response, err) })
}

// Go cannot kill a goroutine, and if a killed caller just blocked forever, a test could mistake its unset result for a success. So the
// requests of a killed caller fail, and it has deathGrace to return.
const (
	deathGrace = time.Minute
	// quickDrops is how many requests of a killed caller fail immediately. Later ones take a second each, so that a tight retry loop cannot
	// keep virtual time from advancing.
	quickDrops = 100
)

var errDead = status.Error(codes.Aborted, "etcdtest: the caller has died")

// dropIfDead returns an error if a call's caller has died.
func (r *Run) dropIfDead(c *call) error {
	dropped := 0
	r.locked(func() {
		if c.caller.isDead() && !c.isWatch() {
			c.caller.dropped++
			dropped = c.caller.dropped
		}
	})
	if dropped == 0 {
		return nil
	}
	if dropped > quickDrops {
		time.Sleep(time.Second)
	}
	return errDead
}

// isAwaited reports whether the race cannot end before the caller returns.
func (c *caller) isAwaited() bool {
	if c.returned || !c.isDead() {
		return !c.returned
	}
	return time.Since(c.diedAt) < deathGrace && time.Now().Before(c.race.Deadline)
}
