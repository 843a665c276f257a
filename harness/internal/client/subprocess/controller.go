package subprocess

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"path"
	"path/filepath"
	"slices"
	"strconv"
	"time"

	"github.com/stormwatch/stormwatch/harness/internal/client/observe"
	"github.com/stormwatch/stormwatch/harness/internal/etcd/cluster"
	"github.com/stormwatch/stormwatch/harness/internal/kubernetes/apiserver"
	"github.com/stormwatch/stormwatch/harness/internal/kubernetes/audit"
	"github.com/stormwatch/stormwatch/harness/internal/model/recorder"
	"github.com/stormwatch/stormwatch/harness/record"
	"github.com/stormwatch/stormwatch/internal/proc"
)

// This file handles replicas of a Kubernetes controller, which connect to an API server instead of etcd. The API server's audit log shows
// which Lease object makes a replica the leader, and which objects the replica changes.

// startAPIServer starts the API server of a controller.
func (p *Program) startAPIServer(ctx context.Context, targets []cluster.Target) error {
	settings, err := p.apiServerSettings(strconv.Itoa(p.Number), targets)
	if err != nil {
		return err
	}
	settings.OnAudit = p.handleAuditLine

	p.grants = map[string]*grant{}
	if p.Server, err = apiserver.Start(ctx, settings); err != nil {
		return err
	}

	p.useKubeconfig(p.Server.Kubeconfig)
	return nil
}

func (p *Program) useKubeconfig(file string) {
	p.instance.kubeconfig = file
	p.env = []string{"KUBECONFIG=" + file, "POD_NAMESPACE=" + p.namespace()} // as in a real cluster
}

// apiServerSettings returns the settings for an API server, with an OnAudit that does nothing. name is the suffix of the server's folder
// and log file.
func (p *Program) apiServerSettings(name string, targets []cluster.Target) (apiserver.Setup, error) {
	binary, err := apiserver.Find(p.Exec.Dir, p.Exec.APIServer)
	if err != nil {
		return apiserver.Setup{}, err
	}
	crds := p.Exec.CRDs
	if crds != "" && !filepath.IsAbs(crds) {
		crds = filepath.Join(p.Exec.Dir, crds)
	}
	port, err := proc.FreePorts(1)
	if err != nil {
		return apiserver.Setup{}, err
	}

	dir, err := filepath.Abs(filepath.Join(p.Run.Dir, "kubernetes-"+name))
	return apiserver.Setup{
		Binary: binary, CRDs: crds, Etcd: targets[0].Endpoints, Port: port[0], Dir: dir,
		OnAudit: func(*apiserver.Server, string) {},
		Copy:    p.Run.Logs.Lines("kube-apiserver-" + name),
	}, err
}

// namespace returns the namespace of a controller's Lease object.
func (p *Program) namespace() string {
	for _, t := range p.Workload.Locks {
		if lease, ok := apiserver.LeaseName(t.Prefix); ok && lease != "" {
			return path.Dir(lease)
		}
	}
	return "default"
}

// grant is a Lease object that the replica holds, or has held.
type grant struct {
	recorded *recorder.OpenOwnership
	until    time.Time
	duration time.Duration
}

// handleAuditLine processes a line of the audit log of the replica's API server.
func (p *Program) handleAuditLine(server *apiserver.Server, line string) {
	d, ok := apiserver.ParseAuditEntry(line)
	switch {
	case !ok:
	case d.Watch != "":
		p.recordWatch(d)
	case d.Lease != "":
		p.History.Add(p.Number, &d)
		p.handleLease(d)
	case d.Conflict:
		p.Recorder.Conflict(p.controllerWrite(server, d))
	case p.History.Add(p.Number, &d):
		p.Recorder.ControllerWrite(p.controllerWrite(server, d))
	}
}

// controllerWrite converts an audit log entry to a controller write for the record. It adds the object's kind and the times, and marks the
// write as Foreign if Exec.AnyReplica allows any replica to make it.
func (p *Program) controllerWrite(server *apiserver.Server, d apiserver.AuditEntry) audit.Write {
	ctx, cancel := context.WithTimeout(p.Run.Context, p.Run.Timing().RequestTimeout)
	defer cancel()
	server.ResolveKind(ctx, &d)
	d.Cluster, d.At, d.Done = apiServerCluster, p.offset(p.earliestSend(d.Received)), p.offset(d.Answered)
	d.Foreign = d.Foreign || slices.ContainsFunc(p.Exec.AnyReplica, func(pattern string) bool {
		byKind, _ := path.Match(pattern, d.Object)
		byResource, _ := path.Match(pattern, d.Resource+" "+d.Name)
		return byKind || byResource
	})
	return d.Write
}

// ListObjects records the objects that exist now, for each resource type of which a replica has created an object.
func (p *Program) ListObjects() error {
	ctx, cancel := context.WithTimeout(p.Run.Context, 10*p.Run.Timing().RequestTimeout)
	defer cancel()
	found, err := p.Server.Inventory(ctx, p.History)
	now := p.Run.Elapsed()
	for _, d := range found {
		d.Cluster, d.At, d.Done = apiServerCluster, now, now
		p.Recorder.ControllerWrite(d)
	}
	return err
}

// recordWatch records the start or the end of a watch.
func (p *Program) recordWatch(d apiserver.AuditEntry) {
	if !d.Ended {
		p.watches.Store(d.Watch, p.Recorder.ObjectWatch(apiServerCluster, d.Object))
	} else if ended, ok := p.watches.LoadAndDelete(d.Watch); ok {
		ended.(func())()
	}
}

// handleLease records what the replica has done with a Lease object.
func (p *Program) handleLease(d apiserver.AuditEntry) {
	p.mu.Lock()
	relevant, err := p.recordLease(d)
	hasView := p.printsViews || p.Exec.View+p.Exec.Ask != ""
	p.mu.Unlock()
	switch {
	case err != nil:
		p.rejectReport(err)
	case relevant && !hasView: // a replica without a view is ready once it joins the election
		p.storeReport(emptyReplicaView, nil)
	}
}

// emptyReplicaView stands in for the view of a replica that takes part in the election but reports no view of its own.
var emptyReplicaView = observe.Report{Clusters: []observe.ClusterReport{{Cluster: apiServerCluster}}}

// offset converts a clock time to time since the start of the run.
func (p *Program) offset(at time.Time) time.Duration { return p.Run.Elapsed() - time.Since(at) }

// recordLease records the replica's use of a Lease object, if it may be the leader election lease. It fails if the replica shares its
// identity with another one. The caller holds p.mu.
func (p *Program) recordLease(d apiserver.AuditEntry) (relevant bool, err error) {
	coversLease := func(t cluster.Lock) bool { return t.Prefix == d.Lease || t.Prefix == apiserver.LeaseKey("") }
	i := slices.IndexFunc(p.Workload.Locks, coversLease)
	if i < 0 {
		p.otherLease = d.Lease
		return false, nil
	}
	lock, held, until := p.Workload.Locks[i], p.grants[d.Lease], d.Renewed.Add(d.Duration)
	p.Recorder.LeaseObject(d.Lease)
	switch {
	case d.Did == "": // the replica has only read the object, or failed to write it
	case d.Holder == "" && held != nil:
		held.recorded.End(p.Run.Elapsed())
		delete(p.grants, d.Lease)
	case d.Holder == "":
	case held != nil && d.Received.Before(held.until):
		held.recorded.Until(p.offset(until))
		held.until = until
	default:
		if first := p.History.Holder(p.Number, d); first != p.Number {
			return true, fmt.Errorf("replicas %d and %d both hold the lease as %q, probably since they share a host name: give each its "+
				"own identity, for example with {number}", first, p.Number, d.Holder)
		}
		if lock.Prefix != d.Lease { // the user did not name a particular Lease
			lock.Subject.Name = leaseName(d.Lease)
		}
		p.grants[d.Lease] = &grant{p.Recorder.Owns(record.Ownership{
			Cluster: apiServerCluster, Lock: lock.Subject, Key: d.Lease, From: p.offset(d.Received), Until: p.offset(until), Granted: true,
		}), until, d.Duration}
	}
	return true, nil
}

// leaseName returns the namespace and the name of a Lease object.
func leaseName(key string) string { name, _ := apiserver.LeaseName(key); return name }

// Lease is a Kubernetes Lease object that a replica holds as the leader.
type Lease struct {
	Key            string
	Duration, Left time.Duration
}

// Leases returns the unexpired Lease objects that the replica holds.
func (p *Program) Leases() (held []Lease) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for key, g := range p.grants {
		if left := time.Until(g.until); left > 0 {
			held = append(held, Lease{key, g.duration, left})
		}
	}
	return held
}

// SetPaused notes that the replica or its API server has been paused or resumed.
func (p *Program) SetPaused(paused bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.resumedAt = time.Now(); paused {
		p.pausedAt, p.resumedAt = p.resumedAt, time.Time{}
	}
}

// earliestSend returns the earliest time at which the replica may have sent a request. A request held up by a pause of the replica or its
// API server arrives only after both resume.
func (p *Program) earliestSend(arrived time.Time) time.Time {
	p.mu.Lock()
	defer p.mu.Unlock()
	if arrived.After(p.pausedAt) && (p.resumedAt.IsZero() || arrived.Before(p.resumedAt.Add(p.Run.Bounds().DeliveryTime()))) &&
		!p.pausedAt.IsZero() {
		return p.pausedAt
	}
	return arrived
}

// readView parses the response from the program's view URL. A controller may serve metrics there instead of JSON. That counts as an empty
// view, because the audit log already shows everything that the checks need.
func (p *Program) readView(from io.Reader) (observe.Report, error) {
	body := bufio.NewReader(from)
	if first, _ := body.Peek(1); p.Server == nil || string(first) == "{" {
		return observe.ReadReport(body)
	}
	return emptyReplicaView, nil
}
