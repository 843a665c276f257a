package fault_test

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/harness/internal/inject/point"
	"github.com/stormwatch/stormwatch/harness/internal/model/faultkind"
	"github.com/stormwatch/stormwatch/internal/testutil"
)

var seed = flag.Uint64("seed", 1, "the seed of TestSecondFaultNeverWeakensTheFirst, which also chooses its sample of pairs")

// sampledPairs is how many pairs TestSecondFaultNeverWeakensTheFirst tries outside the nightly run.
const sampledPairs = 80

// tolerance covers how much an operation's time varies between runs without a fault, for example with the phase of raft's heartbeat.
const tolerance = 250 * time.Millisecond

// The test first runs each fault alone, to see which client operations the fault delays or blocks. Two faults form a pair if they affect
// the same operation. The first fault of a pair lasts 20 s, and the second one either lies within that time or outlasts it. Under both
// faults, the operation must not succeed earlier than under either fault alone, nor may etcd carry it out earlier.
func TestSecondFaultNeverWeakensTheFirst(t *testing.T) {
	testutil.SkipIfShort(t)

	var pairs [][2]period
	for _, first := range holdingFaults(4 * time.Second) {
		for _, second := range holdingFaults(6 * time.Second) {
			long := period{first, 0, 20 * time.Second}
			pairs = append(pairs,
				[2]period{long, {second, 6 * time.Second, 7 * time.Second}},
				[2]period{long, {second, 6 * time.Second, 26 * time.Second}})
		}
	}
	random := rand.New(rand.NewPCG(*seed, 0))
	random.Shuffle(len(pairs), func(i, j int) { pairs[i], pairs[j] = pairs[j], pairs[i] })

	runs, shared := timings{}, map[[2]period][]string{}
	for _, pair := range pairs {
		isSampled := len(shared) < sampledPairs
		isWanted := testutil.IsNightly() || isAlwaysTried(pair)
		if !isSampled && !isWanted {
			continue
		}
		first, second := runs.heldBy(t, pair[0].fault), runs.heldBy(t, pair[1].fault)
		// The sample has only pairs whose faults delay exactly the same probes. Such faults often share a failpoint, so they are the most
		// likely to interfere with each other.
		if !slices.Equal(first, second) && !isWanted {
			continue
		}
		if both := slices.DeleteFunc(first, func(probe string) bool { return !slices.Contains(second, probe) }); len(both) > 0 {
			shared[pair] = both
		}
	}
	require.GreaterOrEqual(t, len(shared), sampledPairs)
	t.Logf("trying %d pairs", len(shared))

	for _, pair := range pairs {
		if held := shared[pair]; held != nil {
			t.Run(fmt.Sprint(pair), func(t *testing.T) { checkPair(t, runs, pair, held) })
		}
	}
}

// isAlwaysTried reports whether both faults of a pair stop members, pause the workload, or act on lease renewals. Each of these groups has
// a mechanism of its own and only a few faults, so a sample would rarely include it.
func isAlwaysTried(pair [2]period) bool {
	both := func(is func(fault string) bool) bool { return is(pair[0].fault) && is(pair[1].fault) }
	stopsMembers := func(fault string) bool { return kindOf(fault).Is(faultkind.Restarts) }
	pausesWorkload := func(fault string) bool { return fault == rest }
	return both(stopsMembers) || both(pausesWorkload) || both(hitsRenewals)
}

func hitsRenewals(fault string) bool { return strings.Contains(strings.ToLower(fault), "keepalive") }

// checkPair runs both faults of a pair together. Each probe in shared must succeed no earlier than under either fault alone, and must be
// fast again after both faults are healed.
func checkPair(t *testing.T, runs timings, pair [2]period, shared []string) {
	in := setting{tls: needsTLS(pair[:]...), onLeader: hitsRenewals(pair[0].fault) && hitsRenewals(pair[1].fault)}
	healthy := runs.of(t, in)
	alone := []successTimes{runs.of(t, in, pair[0]), runs.of(t, in, pair[1])}
	both, err := measure(t, in, pair[:]...)
	if err != nil {
		// A schedule leaves such a step out, and says so.
		require.Regexp(t, `is down|has no quorum|already has its alarm on`, err)
		t.Skipf("the second fault is refused: %v", err)
	}

	for _, probe := range shared {
		late := operation{probe, lateStart}
		require.Less(t, healthy[late], lateStart+tolerance, "%s is slow without a fault", probe)
		assert.LessOrEqual(t, both[late], healthy[late]+tolerance, "%s is still slow after the last heal", probe)

		for _, start := range earlyStarts {
			op := operation{probe, start}
			for i, one := range pair {
				if delaysInBatches(one) && start > pair[1].from {
					continue
				}
				if i == 1 && mayStillForward(one, probe) {
					continue
				}
				limit := earliest(op, one, alone[i]) - tolerance
				assert.GreaterOrEqual(t, both[op], limit, "%s from %v is earlier than under %s alone", probe, start, one)
			}
		}
	}
}

// delaysInBatches reports whether a fault delays the applying of entries. An entry that is committed during such a delay is applied when
// that delay ends, however soon that is. A second fault shifts the times at which those delays end, so the run with the first fault alone
// no longer gives a lower bound for an operation.
func delaysInBatches(p period) bool {
	isApplyDelay := strings.Contains(p.fault, "/apply,") && !strings.Contains(p.fault, "hang")
	return isApplyDelay || strings.HasPrefix(p.fault, "SlowApply")
}

// mayStillForward reports whether a member may pass a probe's request on to the leader in spite of a second fault. A failed disk stops the
// member only when it next writes to its log. If the first fault keeps new entries from it, it runs for longer than with that disk alone.
func mayStillForward(second period, probe string) bool {
	return strings.HasPrefix(second.fault, "FailDisk") && strings.HasPrefix(probe, "the effect of")
}

// earliest returns the earliest time at which a fault lets an operation succeed, according to a run with that fault alone.
//
// If the fault loses the operation for good, the result is the time of the heal, because a second fault may make the client try again.
// Under a delay, an operation may also have queued behind an earlier one, since etcd batches reads and writes. A second fault changes those
// batches. So the result is no later than the quickest operation of the same probe allows.
func earliest(op operation, fault period, alone successTimes) time.Duration {
	at := min(alone[op], fault.to)
	for _, start := range earlyStarts {
		done := alone[operation{op.probe, start}]
		if fault.from <= start && done < fault.to {
			at = min(at, op.start+done-start)
		}
	}
	return at
}

// holdingFaults returns an expression for Rest, and for each fault in faultkind.All that may delay or block an operation. Faults with a
// delay parameter get the given delay.
//
// In an expression, $M is a follower, $L the leader, $F the other follower, and $T the length of the fault's period.
func holdingFaults(delay time.Duration) (all []string) {
	all = []string{rest}
	for _, k := range faultkind.All {
		needsProgram := k.Is(faultkind.Job|faultkind.Trial) || strings.HasPrefix(k.Arguments, "MANAGER")
		isInstant := k.Is(faultkind.Once) && !strings.Contains(k.Arguments, "DELAY")
		// The probes send no password, so they cannot notice a fault on authentication.
		if k.Is(faultkind.Rebuilds) || needsProgram || isInstant || k.Is(faultkind.Auth) {
			continue
		}

		values := map[string][]string{
			"CLUSTER": {"alpha"}, "MEMBER": {"$M"}, "GROUPS": {"[$M], [$L $F]", "[$L $F], [$M]"}, "MANAGER": {"1"},
			"METHOD": {"Range", "Put"}, "DELAY": {delay.String()}, "JITTER": {"0s"}, "FAILPOINT": failpointArguments(delay),
		}
		if k.Is(faultkind.Once) {
			values["DELAY"] = []string{"$T"} // for a fault that ends by itself, the delay parameter is its duration
		}
		parameters := strings.Fields(strings.Replace(k.Arguments, "PATH TERMS", "FAILPOINT", 1))
		for _, arguments := range combinations(parameters, values) {
			all = append(all, k.Name+"("+arguments+")")
		}
	}
	return all
}

// combinations returns every argument list that can be formed by choosing one of the values for each parameter.
func combinations(parameters []string, values map[string][]string) (all []string) {
	firsts, known := values[parameters[0]]
	if !known {
		panic("holdingFaults needs a value for the parameter " + parameters[0])
	}
	if len(parameters) == 1 {
		return firsts
	}
	for _, first := range firsts {
		for _, rest := range combinations(parameters[1:], values) {
			all = append(all, first+", "+rest)
		}
	}
	return all
}

// failpointArguments returns the path and terms arguments of Failpoint faults. There is one entry for each failpoint that a probe's request
// passes, and each action (such as hang, drop or delay) that the failpoint supports.
func failpointArguments(delay time.Duration) (all []string) {
	for _, name := range []point.Name{
		point.WALSave, point.Apply, point.Resolve, point.ClientAccept, point.ClientRead, point.ClientWrite, point.ProgressRequest,
		point.ProgressResponse, point.WatchEvent, point.WatchEvent.OfKey(watchedKey), point.WatchCreate, point.LeaseKeepAlive,
		point.Unary("Range"), point.Unary("Put"), point.PeerRecv("$P"), "request/1/Put", "request/1/Put:/written/*",
		"request/1/LeaseKeepAlive",
	} {
		for _, kind := range name.Kinds() {
			d := point.Decision{Kind: kind}
			if kind == point.Delay {
				d.Delay = delay
			}
			if endsMember := name == point.WALSave && kind == point.Fail; !endsMember {
				all = append(all, fmt.Sprintf("stormwatch/$M/%s, %s", name, d.Terms()))
			}
		}
	}
	return all
}

// timings caches the results of measure for runs with no fault or one fault, since many pairs of faults need the same runs.
type timings map[string]successTimes

func (m timings) of(t *testing.T, in setting, faults ...period) successTimes {
	key := fmt.Sprint(in, faults)
	if m[key] == nil {
		var err error
		m[key], err = measure(t, in, faults...)
		require.NoError(t, err)
	}
	return m[key]
}

// heldBy returns the names of the probes that the fault blocks, or delays by more than a second, when no other fault is active.
func (m timings) heldBy(t *testing.T, fault string) (held []string) {
	long := period{fault, 0, 20 * time.Second}
	in := setting{tls: needsTLS(long)}
	healthy, alone := m.of(t, in), m.of(t, in, long)
	for _, probe := range probeNames {
		isLate := func(start time.Duration) bool {
			op := operation{probe, start}
			return alone[op] > healthy[op]+time.Second
		}
		if slices.ContainsFunc(earlyStarts, isLate) {
			held = append(held, probe)
		}
	}
	return held
}
