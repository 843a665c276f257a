package trial

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/stormwatch/stormwatch/harness/internal/model/request"
)

// Site is a kind of request that one instance makes, while it starts or once it runs.
type Site struct {
	Cluster string
	Manager int
	Kind    request.Kind
	Startup bool
	// Followed means that the request is about a key that gets updates. BeforeWatch means that it reads one, and watches it later.
	Followed, BeforeWatch bool
	// Leased means that it puts a key under a lease.
	Leased bool
}

// Trial is one fault as an expression, or two with a semicolon between them.
type Trial struct {
	Fault   string
	Startup bool
	// ByPosition is the fault of a job without its key; empty if Fault has none.
	ByPosition string

	target target // of a job
	// rank is the promise of its kind of fault, and round counts the earlier trials of that rank. Lower is better.
	rank, round int
}

// The ranks of faults, by how many bugs each has found in real programs for its time.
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

// Plan returns the trials for the sites of a client, the most promising first. Each kind of fault gets its turn before any gets the next.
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
	// A program may read hundreds of keys as it starts, and those stalls find little.
	turn := func(t Trial) int {
		if t.rank == rankOtherStall {
			return 4 * t.round
		}
		return t.round
	}
	slices.SortStableFunc(trials, func(a, b Trial) int { return cmp.Or(turn(a)-turn(b), a.rank-b.rank) })
	return trials
}
