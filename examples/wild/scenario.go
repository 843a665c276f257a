package main

import (
	"context"
	"fmt"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/fault"
)

// extraScenarios returns the scenarios that are not in the catalogue.
func extraScenarios() []harness.Scenario {
	list := []harness.Scenario{
		{
			Name:     "compacted-while-cut-off",
			Summary:  "The client is cut off while others write, and etcd compacts the missed revisions before it reconnects.",
			Incident: "etcd ends a watch that would resume before the compaction with \"required revision has been compacted\"",
			Body:     compactedWhileCutOff,
		},
		{
			Name:     "cut-off-again-and-again",
			Summary:  "All of the client's connections are reset five times while others write.",
			Incident: "a flapping network",
			Body:     cutOffAgainAndAgain,
		},
		{
			Name:     "cut-off-twice-without-quorum",
			Summary:  "All of the client's connections are reset twice while the cluster has no quorum.",
			Incident: "a network failure that affects both peer and client traffic",
			Body:     cutOffTwiceWithoutQuorum,
		},
		{
			Name:     "owner-loses-lease",
			Summary:  "The owner loses its lease while a standby waits to take over.",
			Incident: "etcd #15247, #12528: the old leader revoked all leases when its disk recovered",
			Owners:   true,
			Body:     ownerLosesLease,
		},
		strike("hung-leader-disk", "The leader's disk hangs", func(m harness.Referrer) harness.Fault { return fault.HangDisk(m) }),
		strike("leader-isolated", "The leader is cut off from its peers",
			func(m harness.Referrer) harness.Fault { return fault.Isolate(m) }),
		strike("leader-killed", "The leader dies", func(m harness.Referrer) harness.Fault { return fault.Kill(m) }),
		strike("client-blackholed", "The packets to the leader are lost",
			func(m harness.Referrer) harness.Fault { return fault.Blackhole(m) }),
	}
	for i := range list {
		list[i].Clusters = []harness.Spec{{Name: "alpha", Members: 3}, {Name: "beta", Members: 3}}
	}
	return list
}

// strike returns a variant of a standard scenario in which nothing disturbs the library before the fault. The standard scenario puts the
// watch on the leader by blocking the other members at startup. This variant instead moves the leadership to the member that has the watch.
func strike(name, what string, f func(harness.Referrer) harness.Fault) harness.Scenario {
	return harness.Scenario{
		Name:     name + "-where-it-watches",
		Summary:  what + "; the client could reach every member at startup, and its watch is on the leader.",
		Incident: "the same as " + name,
		Body: func(w *harness.World) {
			alpha := w.Cluster("alpha")
			w.StartManager()
			watched, err := w.Resolve(harness.Ref{Cluster: "alpha", Member: harness.RoleWatched})
			if err != nil {
				w.Abort(err)
			}
			if !watched.Leads() {
				w.Inject(fault.MoveLeader(watched))
				w.RequireFresh(alpha)
			}
			w.Sleep(w.Timing().Election)
			broken := w.Inject(f(alpha.Leader()))
			broken.RequireRecovery(alpha)
			broken.RequireCalm("beta")

			broken.Heal()
			w.RequireFresh(alpha)
		},
	}
}

func ownerLosesLease(w *harness.World) {
	alpha := w.Cluster("alpha")
	w.StartManager()
	w.RequireOwner(alpha)
	w.StartRival()

	w.Inject(fault.LoseLease(alpha))
	// The owner may take a TTL to notice the loss, and the second manager may have lost its lease too.
	w.Sleep(w.Timing().LeaseTTL + w.Bounds().FaultEstimate())
	w.RequireOwner(alpha)
}

func compactedWhileCutOff(w *harness.World) {
	alpha := w.Cluster("alpha")
	w.StartManager()

	back := cutOff(w, alpha)
	w.Sleep(w.Timing().Election)
	if err := compact(w, alpha); err != nil {
		w.Abort(err)
	}
	back()
	w.RequireFresh(alpha)
}

func cutOffAgainAndAgain(w *harness.World) {
	alpha := w.Cluster("alpha")
	w.StartManager()
	for range 5 {
		back := cutOff(w, alpha)
		w.Sleep(w.Timing().Election)
		back()
		w.RequireFresh(alpha)
	}
}

func cutOffTwiceWithoutQuorum(w *harness.World) {
	alpha := w.Cluster("alpha")
	w.StartManager()

	var apart []*harness.Injection
	for _, m := range alpha.Members() {
		apart = append(apart, w.Inject(fault.Isolate(m)))
	}
	for range 2 {
		back := cutOff(w, alpha)
		w.Sleep(w.Timing().Election)
		back()
		w.Sleep(w.Bounds().Election()) // long enough for gRPC to reconnect after its backoff
	}
	for _, isolated := range apart {
		isolated.Heal()
	}
	w.RequireFresh(alpha)
}

// cutOff cuts the manager off from all members, with resets, until back is called.
func cutOff(w *harness.World, c *harness.Cluster) (back func()) {
	var cuts []*harness.Injection
	for _, m := range c.Members() {
		cuts = append(cuts, w.Inject(fault.Reset(m)))
	}
	return func() {
		for _, cut := range cuts {
			cut.Heal()
		}
	}
}

// compact compacts a cluster up to its present revision.
func compact(w *harness.World, c *harness.Cluster) error {
	resume := c.PauseLoad()
	defer resume()
	leader, err := c.Leader().Direct()
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(leader.Ctx(), w.Timing().Election)
	defer cancel()
	now, err := leader.Get(ctx, "any")
	if err != nil {
		return fmt.Errorf("read the revision of %s: %w", c, err)
	}
	if _, err := leader.Compact(ctx, now.Header.Revision); err != nil {
		return fmt.Errorf("compact %s: %w", c, err)
	}
	return nil
}
