package harness

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/stormwatch/stormwatch/harness/internal/client/managers"
	"github.com/stormwatch/stormwatch/harness/internal/etcd/cluster"
	"github.com/stormwatch/stormwatch/harness/internal/model/delivery"
	"github.com/stormwatch/stormwatch/harness/internal/model/rule"
	"github.com/stormwatch/stormwatch/harness/internal/model/runstate"
	"github.com/stormwatch/stormwatch/harness/record"
)

// Go code that declares no lock, or a wrong one, gets a short run without faults, which shows the keys of its lock. The real run is then
// judged by those. The code itself still gets the declared lock, because it may derive its keys from that.
//
// The result is not cached. Otherwise a seed would run differently in a process that has had such a run before.

// undeclaredLock is the lock of an owner that declares none. The code may use its prefix, or any other.
var undeclaredLock = Lock{Subject: Subject{Kind: "the", Name: "lock"}, Prefix: "/stormwatch/lock/"}

// executeWithLock calls execute with a candidate whose lock is the one that its code really takes.
func executeWithLock(ctx context.Context, e Engine, s Scenario, c Candidate, o Options, execute func(Candidate) *Result) *Result {
	w, err := c.workload(o.Workload)
	isValid := err == nil && checkSpecs(s.Clusters) == nil && c.skipReason(s, w) == ""
	if !isValid || c.kind().Separate {
		return execute(c)
	}

	began := time.Now()
	isDeclared := !slices.Equal(w.Locks, []Lock{undeclaredLock})
	// A session of the lab cannot be repeated, so there the search for an owner's lock always comes first.
	isLab := o.OnWorkloadChange != nil
	var declared *Result
	if isDeclared && (!isLab || c.noViewReason == "") {
		declared = execute(c)
		if isLab || !slices.ContainsFunc(declared.Verdicts, func(v record.Verdict) bool { return v.Finding == rule.MisplacedLock }) {
			return declared
		}
	}

	keys, err := findLock(ctx, e, s.Clusters, c, o)
	switch {
	case err == nil:
	case declared != nil:
		return declared
	case isDeclared:
		return execute(c)
	default:
		return NotJudged(*newResult(e, s, c, o), err)
	}
	c.foundLock = &Lock{Subject: Subject{Kind: "lock", Name: keys.String()}, Prefix: keys.Key}
	c.isLockOneKey = keys.End == ""
	r := execute(c)
	r.Wall = time.Since(began)
	return r
}

// findLock returns the keys of the lock that the code takes on healthy clusters. If the code can take its lock only without the password or
// the TLS that the clusters require, the error skips the scenario.
func findLock(ctx context.Context, e Engine, clusters []Spec, c Candidate, o Options) (keys delivery.Range, err error) {
	o.Logs = ""
	err = runstate.ErrOver
	healthy := Scenario{Name: "find-lock", Clusters: clusters, Owners: true}
	ran := onEngine(ctx, e, healthy, c, o, func(w *World) {
		defer w.close()
		if w.open(e) {
			keys, err = w.managers.FindLock()
		}
	})

	isSecure := func(s Spec) bool { return s.Auth || s.TLS }
	switch failure := earlyFailure(ran.record); {
	case errors.Is(err, runstate.ErrOver), err != nil && failure != nil:
		return keys, errors.Join(ran.invalid, failure)
	case errors.Is(err, managers.ErrNoLock) && slices.ContainsFunc(clusters, isSecure):
		if _, err := findLock(ctx, e, []Spec{{Name: clusters[0].Name, Members: 1}}, c, o); err == nil {
			return keys, runstate.SkipError("the scenario needs a password or TLS, and with them the code cannot take its lock even " +
				"without a fault; give it the whole configuration of the client that it receives")
		}
	}
	if err != nil && ctx.Err() == nil {
		err = runstate.Usage(fmt.Errorf("%s cannot be judged: %w", c.Name, err))
	}
	return keys, err
}

// earlyFailure returns a usage error for the code's first panic, or for the requirement that has ended a run, or nil if there is none.
func earlyFailure(r *record.Record) error {
	if i := slices.IndexFunc(r.Answers, func(a record.Answer) bool { return a.Rule == rule.CallPanicked }); i >= 0 {
		return runstate.Usage(errors.New(r.Answers[i].Problem))
	}
	if i := slices.IndexFunc(r.Requirements, runstate.IsUnmet); i >= 0 {
		return runstate.Usage(errors.New(r.Requirements[i].Evidence))
	}
	return nil
}

// withFoundLock returns the workload that the run is judged by, and the one that the code gets. They differ if the code's lock was found.
func (c Candidate) withFoundLock(w *Workload) (judged, given *Workload) {
	if c.foundLock == nil {
		return w, w
	}
	first := *w
	first.Locks = w.Locks[:1] // with several locks, one instance would compete with itself
	return cluster.WithOnlyLock(w, *c.foundLock, c.isLockOneKey), &first
}
