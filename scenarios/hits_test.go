package scenarios_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/record"
	"github.com/stormwatch/stormwatch/internal/testutil"
	"github.com/stormwatch/stormwatch/scenarios"
)

// If a run passes, it has tested the client. Each of its faults has also lasted some time, and has either hit the client or is named in a
// note. The nightly run tries every scenario with three plain clients and eight seeds. Other runs draw one of those seeds for each scenario
// and client.
func TestPassedFaultsHitOrAreNoted(t *testing.T) {
	testutil.Long(t)
	testutil.Parallel(t)
	const seeds = 8
	random := rand.New(rand.NewPCG(*firstSeed, 0))

	for _, s := range scenarios.All() {
		if s.Trials != nil {
			continue // A scenario with trials keeps no record of the trials that passed.
		}

		for _, shape := range []string{"watcher", "registration", "writer"} {
			sampled := *firstSeed + random.Uint64N(seeds)
			for seed := *firstSeed; seed < *firstSeed+seeds; seed++ {
				if seed != sampled && !testutil.IsNightly() {
					continue
				}

				t.Run(fmt.Sprintf("%s/%s/%d", s.Name, shape, seed), func(t *testing.T) {
					if testutil.Delegated(t) {
						return
					}
					client := &plainClient{shape: shape}
					r := client.execute(t, seed, s)
					require.NotEqual(t, record.NotJudged, r.Outcome, "%s\nagain: %s", r, again(t))
					if s.Leases && shape == "registration" {
						require.NotEqual(t, record.Skipped, r.Outcome, "%s\nagain: %s", r, again(t))
					}
					if r.Outcome == record.Passed {
						assert.True(t, client.wasTested(r), "the run has passed, but tested nothing: %s\nagain: %s", r, again(t))
						assert.Empty(t, client.silentMisses(r), "%s\nagain: %s", r, again(t))
					}
				})
			}
		}
	}
}

// wasTested reports whether a fault of the run has hit the client. In a run without faults, a check must have been exercised instead.
func (c *plainClient) wasTested(r *harness.Result) bool {
	if len(r.Record.Faults) == 0 {
		return slices.ContainsFunc(r.Verdicts, func(v record.Verdict) bool { return v.Outcome == record.Passed })
	}
	return slices.ContainsFunc(r.Record.Faults, func(f record.Fault) bool { return c.wasHit(r.Record, f) })
}

// silentMisses describes each fault or load pause of a run that lasted no time, and each fault that missed the client without a note.
func (c *plainClient) silentMisses(r *harness.Result) (misses []string) {
	rec := r.Record
	for _, rest := range rec.LoadPauses {
		if rest.From == rest.To {
			misses = append(misses, fmt.Sprintf("the load pause of %s at %s lasted no time", rest.Cluster, rest.From))
		}
	}

	for _, f := range rec.Faults {
		if f.From == f.To && !slices.Contains(instantFaults, f.Name) {
			misses = append(misses, fmt.Sprintf("%s at %s lasted no time", f.Text, f.From))
		}
		if !isStep(rec, f) && !c.wasHit(rec, f) && !isNoted(r, f) {
			misses = append(misses, fmt.Sprintf("%s at %s missed the client, and no note says so", f.Text, f.From))
		}
		// Conversely, no note may claim that a fault missed the client if it did hit. This can only be checked for a fault on the whole
		// cluster, because the client does not know which member failed its call.
		if f.Name == "Alarm" && c.wasHit(rec, f) && strings.Contains(r.String(), f.Text+" touched nothing") {
			misses = append(misses, fmt.Sprintf("%s at %s hit the client, but a note denies that", f.Text, f.From))
		}
	}
	return misses
}

// instantFaults lists the faults that have done their work as soon as they are injected. Reset is one, because it cuts the connections.
var instantFaults = []string{
	"AddMember", "Backup", "ChangePassword", "Compact", "DeleteKeys", "ExpireTokens", "HalfOpen", "LoseLease", "MoveLeader", "RemoveMember",
	"Reset", "Restart", "Restore", "RestoreBumped", "RollingRestart", "RotateCertificates", "WipeAndRejoin",
}

// isStep reports whether f stops one member as a part of a fault on the whole cluster. Only the whole fault has to hit the client.
func isStep(rec *record.Record, f record.Fault) bool {
	return slices.ContainsFunc(rec.FaultsOn(f.Scope.Cluster), func(whole record.Fault) bool {
		hasSteps := slices.Contains([]string{"Restore", "RestoreBumped", "RollingRestart"}, whole.Name)
		stopsMember := f.Name == "Kill" || f.Name == "Restart"
		return hasSteps && stopsMember && whole.From <= f.From && f.From <= whole.To
	})
}

func isNoted(r *harness.Result, f record.Fault) bool {
	return slices.ContainsFunc(r.Verdicts, func(v record.Verdict) bool {
		coversAllFaults := strings.HasPrefix(v.Evidence, "the scenario is about ")
		return v.Outcome == record.Skipped && (coversAllFaults || strings.Contains(v.Evidence, f.Text))
	})
}

// wasHit reports whether a fault met something that the client was doing. It does not use judge.UntestedVerdicts, whose notes are under
// test. The client's own history decides for the faults on requests and leases. The client cannot see which member serves it, so the other
// faults are compared with the recorded watches and connections.
func (c *plainClient) wasHit(rec *record.Record, f record.Fault) bool {
	during := faultPeriod{rec, f}
	calls := slices.DeleteFunc(slices.Clone(c.calls), func(call plainCall) bool {
		return !call.isTo(f.Scope.Cluster) || !during.overlaps(call.from, call.to)
	})
	called := func(method string) bool {
		return slices.ContainsFunc(calls, func(call plainCall) bool { return call.method == method })
	}
	failed := func(method string) bool {
		return slices.ContainsFunc(calls, func(call plainCall) bool { return call.method == method && call.err != nil })
	}

	switch f.Name {
	case "DropAnswer", "FailRequest":
		_, method, _ := strings.Cut(strings.TrimSuffix(f.Text, ")"), ", ")
		return failed(method)
	case "DropKeepAlives", "LoseLease":
		return failed("LeaseKeepAlive")
	case "DeleteKeys":
		return called("LeaseKeepAlive")
	case "Alarm":
		// An alarm blocks all writes, so it also affects a watch, which then gets no updates.
		return failed("Put") || failed("LeaseGrant") || called("Watch")
	case "Compact":
		return called("Watch")
	case "DropProgress", "DropProgressRequests":
		return false // plainClient never requests progress, so these faults cannot hit it.
	case "DropWatchCreate":
		return during.sent().watches
	case "DelayWatch", "SilenceWatch", "WithholdEvents":
		return during.hadWatch()
	case "HangApply", "HangDisk", "Isolate", "SlowApply", "SlowDisk": // These faults do not affect an idle connection.
		return during.hadWatch() || during.targetsLeader() || during.sent().requests || during.sent().watches
	case "AddMember", "Backup", "MoveLeader", "Restore", "RestoreBumped": // These faults affect every later call to the cluster.
		return slices.ContainsFunc(c.calls, func(call plainCall) bool { return call.isTo(f.Scope.Cluster) && f.From <= call.to })
	}

	return slices.ContainsFunc(append([]*record.Record{rec}, rec.Others...), func(manager *record.Record) bool {
		during := faultPeriod{manager, f}
		return during.hadConnection() || during.sent().dials || during.targetsLeader()
	})
}

// faultPeriod looks up what a manager did in the cluster of a fault while the fault was active.
type faultPeriod struct {
	rec   *record.Record
	fault record.Fault
}

func (p faultPeriod) overlaps(from, to time.Duration) bool {
	return from <= p.rec.Ended(p.fault.To) && p.fault.From <= p.rec.Ended(to)
}

func (p faultPeriod) targets(cluster, member string) bool {
	members := p.fault.Hurt()
	return cluster == p.fault.Scope.Cluster && (len(members) == 0 || slices.Contains(members, member))
}

func (p faultPeriod) targetsLeader() bool {
	return slices.Contains(p.fault.Hurt(), p.rec.LeaderAt(p.fault.Scope.Cluster, p.fault.From))
}

func (p faultPeriod) hadWatch() bool {
	return slices.ContainsFunc(p.rec.Watches, func(w record.Watch) bool {
		return p.targets(w.Cluster, w.Member) && p.overlaps(w.Opened, w.Closed)
	})
}

func (p faultPeriod) hadConnection() bool {
	for _, c := range p.rec.Connections {
		if p.targets(c.Cluster, c.Member) && p.overlaps(c.Opened, c.Closed) {
			return true
		}
	}
	return false
}

// sent reports which kinds of traffic the client sent to the fault's cluster.
func (p faultPeriod) sent() (has struct{ dials, watches, requests bool }) {
	for _, t := range p.rec.Traffic {
		second := time.Duration(t.Second) * time.Second
		if t.Cluster == p.fault.Scope.Cluster && p.overlaps(second, second+time.Second) {
			has.dials = has.dials || t.Dials > 0
			has.watches = has.watches || t.Watches > 0
			has.requests = has.requests || t.Requests > 0
		}
	}
	return has
}
