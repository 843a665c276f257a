package trial

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/stormwatch/stormwatch/harness/internal/model/request"
)

// Site is a target for a fault: a kind of request that one instance makes, either during its startup or afterwards.
type Site struct {
	Cluster string
	Manager int
	Kind    request.Kind
	Startup bool
	// Followed means that the request covers a key that the workload updates. BeforeWatch means that the request reads such a key, and the
	// client watches it later.
	Followed, BeforeWatch bool
	// Leased means that the request puts a key with a lease.
	Leased bool
}

// Trial is a planned trial. Its Fault is a schedule expression, or two of them separated by a semicolon.
type Trial struct {
	Fault   string
	Startup bool
	// ByPosition is a variant of a job's Fault that selects the request by position instead of by key. It is empty if Fault names no key.
	ByPosition string

	target target // the request that the fault hits; only for a job
	// rank is the priority of the trial's kind of fault, and round counts the earlier trials with that rank. Lower values run first.
	rank, round int
}

// The priorities of the kinds of fault, highest first. They are ordered by how many bugs each has found in real programs, relative to its
// running time.
const (
	rankGap = iota
	rankRefusalAtStartup
	rankWatch
	rankOnce
	rankLostResponse
	rankRefusal
	rankHeldWrite
	rankStall
	rankOtherStall
)

// Plan returns the trials for a client's sites, the most promising first. They are interleaved, so that each kind of fault gets one trial
// before any gets a second.
func Plan(sites []Site, b Baseline, rival bool) (trials []Trial) {
	rounds := map[int]int{}
	add := func(rank int, startup bool, format string, args ...any) {
		t := Trial{Fault: fmt.Sprintf(format, args...), Startup: startup, rank: rank, round: rounds[rank]}
		if !slices.ContainsFunc(trials, func(other Trial) bool { return other.Fault == t.Fault && other.Startup == startup }) {
			trials = append(trials, t)
			rounds[rank]++
		}
	}
	for _, s := range sites {
		hit := func(rank int, fault string) {
			add(rank, s.Startup, "%s", s.fault(fault))
		}
		add(rankOnce, true, "RefuseConnections(%s, 1)", s.Cluster)
		if s.Kind.Method == "LeaseGrant" {
			add(rankOnce, false, "LoseLease(%s)", s.Cluster)
		}
		switch class := s.Kind.Class(); {
		case class == request.Read && s.Followed:
			if s.BeforeWatch && s.Startup && s.Kind.Method != "PartialRange" {
				hit(rankGap, "ChangeAfterRead")
				hit(rankGap, "ChangeAfterReadBusy")
			}
			hit(rankStall, "StallRead")
		case class == request.Read:
			hit(rankOtherStall, "StallRead")
		case class == request.Watch:
			if !s.Startup {
				hit(rankWatch, "EndWatch")
				hit(rankWatch, "CompactWatch")
			}
		case s.Startup:
			hit(rankRefusalAtStartup, "RefuseRequest")
		default:
			hit(rankRefusal, "RefuseRequest")
		}
		if s.Kind.Class() == request.Swap {
			hit(rankLostResponse, "LoseResponse")
		}
		if s.Kind.Class()&(request.Write|request.Swap) != 0 && rival && s.Manager == 1 && !s.Startup && b.Most[Item{Fact: Leaders}] > 0 {
			hit(rankHeldWrite, "HoldWrite")
		}
	}
	// Stalling a read of keys that get no updates rarely finds a bug, and a program may make hundreds of such reads at startup. So those
	// trials get only every fourth turn.
	turn := func(t Trial) int {
		if t.rank == rankOtherStall {
			return 4 * t.round
		}
		return t.round
	}
	slices.SortStableFunc(trials, func(a, b Trial) int { return cmp.Or(turn(a)-turn(b), a.rank-b.rank) })
	return trials
}
