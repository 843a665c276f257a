package trials

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/stormwatch/stormwatch/harness/internal/client/program"
	"github.com/stormwatch/stormwatch/harness/internal/etcd/cluster"
	"github.com/stormwatch/stormwatch/harness/internal/inject/rpc"
	"github.com/stormwatch/stormwatch/harness/internal/model/request"
	"github.com/stormwatch/stormwatch/harness/internal/model/trial"
	"github.com/stormwatch/stormwatch/harness/record"
)

// jobLog records the requests and exits of each run of a job. It stores no values, since they may be secret. It is safe for concurrent use.
type jobLog struct {
	clusters int // the number of clusters that the job was given; constant

	mu    sync.Mutex
	runs  []*runLog
	steps int
	// running means that a process of the job is running. Requests at other times come from the user's check, and are not logged.
	running bool
	// lastRequest is the time of the last request other than a lease renewal.
	lastRequest time.Duration
}

// runLog has the events from the start of one process to that of the next.
type runLog struct {
	began   time.Duration
	events  []*event
	revoked bool // leases were revoked during or after this run
}

// event is an entry in a job's log. If its Step is not zero, it is a request that still has to be formatted. Otherwise its StoryLine is
// ready to print.
type event struct {
	record.StoryLine
	cluster string
	request request.Request
	wrote   bool
	// secret means that the request's key contains a secret.
	secret bool
}

func (r *runLog) hasWritten() bool {
	return slices.ContainsFunc(r.events, func(e *event) bool { return e.wrote })
}

func (l *jobLog) beginRun(at time.Duration) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.runs = append(l.runs, &runLog{began: at})
	l.running = true
}

// add appends an event to the current run. If byJob is set, it names that run as the event's actor, and drops the event if the job is not
// running.
func (l *jobLog) add(e *event, byJob bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if byJob && !l.running {
		return
	}

	if byJob {
		e.Actor = fmt.Sprintf("run %d", len(l.runs))
	}
	if e.request.Method != "" {
		l.steps++
		e.Step = l.steps
	}

	current := l.runs[len(l.runs)-1]
	current.events = append(current.events, e)
}

func (l *jobLog) addLine(line record.StoryLine) { l.add(&event{StoryLine: line}, false) }

func (l *jobLog) addRevocation(result string) {
	l.addLine(record.StoryLine{Action: "leases expire", Result: result})

	l.mu.Lock()
	defer l.mu.Unlock()
	l.runs[len(l.runs)-1].revoked = true
}

func (l *jobLog) addExit(exit program.JobExit) {
	line := record.StoryLine{Action: "ends", Result: exit.Status}
	switch {
	case exit.Killed:
		line.Result = "killed while it waits for a response"
		line.Fault = true
	case exit.Hung:
		line.Result = "killed, since its time is up"
	case exit.Crashed:
		line.Action = "crashes"
	}

	l.add(&event{StoryLine: line}, true)

	l.mu.Lock()
	defer l.mu.Unlock()
	l.running = false
}

// observe logs the requests to a cluster, each with etcd's real result, even if a fault keeps that result from the job. It also removes
// secrets from the key in each call's Kind, because faults print that key in their messages.
func (l *jobLog) observe(c *cluster.Cluster, hideSecrets func(string) string) {
	cluster.Requests(c).Observe(func(call *rpc.Call, trapped bool) {
		e := &event{cluster: c.Name(), request: call.Request}
		e.Fault = trapped

		shown := call.Keys
		shown.Key = hideSecrets(shown.Key)
		if shown != call.Keys {
			e.secret = true
			call.Key = request.Pattern(shown)
		}
		l.add(e, true)
		if call.Method != "LeaseKeepAlive" {
			l.noteRequest(cluster.Requests(c).Run.Elapsed())
		}

		apply := call.Apply
		call.Apply = func(ctx context.Context) (any, error) {
			response, err := apply(ctx)

			l.mu.Lock()
			defer l.mu.Unlock()
			if err == nil || ctx.Err() == nil { // if the job canceled the request, it has no result
				e.Result = request.DescribeResult(response, err)
			}
			e.wrote = err == nil && isChange(e.request.Class(), response)
			return response, err
		}
	})
}

func (l *jobLog) noteRequest(at time.Duration) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.lastRequest = at
}

func (l *jobLog) lastRequestAt() time.Duration {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.lastRequest
}

// isChange reports whether a request has changed anything but leases.
func isChange(class request.Class, response any) bool {
	switch r := response.(type) {
	case *pb.DeleteRangeResponse:
		return r.GetDeleted() > 0
	case *pb.TxnResponse:
		return slices.ContainsFunc(r.GetResponses(), func(op *pb.ResponseOp) bool {
			return op.GetResponsePut() != nil || isChange(class, op.GetResponseDeleteRange()) || isChange(class, op.GetResponseTxn())
		})
	}

	return class == request.Write
}

// hasRequest reports whether the latest run of the job has sent a request.
func (l *jobLog) hasRequest() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.ContainsFunc(l.runs[len(l.runs)-1].events, func(e *event) bool { return e.Step > 0 })
}

// writes counts the requests with which the last run has changed etcd.
func (l *jobLog) writes() (n int) {
	l.mu.Lock()
	defer l.mu.Unlock()

	for _, e := range l.runs[len(l.runs)-1].events {
		if e.wrote {
			n++
		}
	}
	return n
}

// traffic returns the requests of the first run.
func (l *jobLog) traffic() *trial.JobTraffic {
	l.mu.Lock()
	defer l.mu.Unlock()

	t := &trial.JobTraffic{Secret: map[trial.Site]bool{}}
	for _, e := range l.runs[0].events {
		if e.Step == 0 {
			continue
		}

		site := trial.Site{Cluster: e.cluster, Manager: 1, Kind: e.request.Kind, Startup: true}
		t.Requests = append(t.Requests, site)
		if e.secret {
			t.Secret[site] = true
		}
	}
	return t
}
