package bound

import (
	"reflect"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// boundsByName returns the bounds that these tests compare, by name. It uses a fixed argument for each bound that takes one.
func boundsByName(b Bounds) map[string]time.Duration {
	return map[string]time.Duration{
		"calm": b.DeliveryTime(), "election": b.Election(), "attach": b.Attach(),
		"probe notice": b.ProbeNotice(), "idle notice": b.idleNotice(), "poll notice": b.pollNotice(),
		"stale notice": b.staleNotice(), "silent notice": b.silentNotice(),
		"lost leader": b.LostLeader(), "lost member": b.LostMember(), "bearable": b.Bearable(),
		"failover": b.FaultEstimate(), "idle late": b.IdleLate(), "start": b.Start(3), "discovered": b.Discovered(),
		"registered": b.Registered(), "round": b.Round(), "close": b.Close(), "look": b.Look(), "usual": b.SteadyStateLimit(),
		"regain": b.FailoverBound(1),
	}
}

// timings returns the two built-in timings, and variants of the production timing for managers that lack a probe or an idle timeout, or
// that poll.
func timings() map[string]Timing {
	return map[string]Timing{
		"production": Production(), "compressed": Compressed(),
		"no probe":      timingWith(func(m *Manager) { m.ProbeInterval, m.ProbeTimeout, m.ProbeGrace = 0, 0, 0 }),
		"idle unset":    timingWith(func(m *Manager) { m.ProgressInterval, m.IdleTimeout = 0, 0 }),
		"neither":       timingWith(noProbeNoIdle),
		"polls":         timingWith(pollOnly),
		"polls, probes": timingWith(func(m *Manager) { m.Poll = 2 * time.Second }),
	}
}

// timingWith returns the production timing, after applying change to the intervals of its manager.
func timingWith(change func(*Manager)) Timing {
	t := Production()
	m := t.Manager
	change(&m)
	return t.With(m)
}

func noProbeNoIdle(m *Manager) {
	m.ProbeInterval, m.ProbeTimeout, m.ProbeGrace, m.ProgressInterval, m.IdleTimeout = 0, 0, 0, 0, 0
}

func pollOnly(m *Manager) {
	noProbeNoIdle(m)
	m.Poll = 2 * time.Second
}

// intervals returns a pointer to each duration field of a timing, including those of its manager, by field name.
func intervals(t *Timing) map[string]*time.Duration {
	all := map[string]*time.Duration{}
	var add func(v reflect.Value)
	add = func(v reflect.Value) {
		for i := range v.NumField() {
			if d, ok := v.Field(i).Addr().Interface().(*time.Duration); ok {
				all[v.Type().Field(i).Name] = d
				continue
			}
			if v.Field(i).Kind() == reflect.Struct {
				add(v.Field(i))
			}
		}
	}
	add(reflect.ValueOf(t).Elem())
	return all
}

func TestBoundsGrowWithEveryInterval(t *testing.T) {
	for name, timing := range timings() {
		before := boundsByName(Bounds{timing})
		for field, d := range intervals(&timing) {
			// Zero means that the manager lacks this mechanism. Raising it would add the mechanism, such as a probe, which can lower a
			// bound.
			if *d == 0 {
				continue
			}
			*d += time.Second
			for bound, now := range boundsByName(Bounds{timing}) {
				require.GreaterOrEqual(t, now, before[bound], "%s: the %s bound falls when %s grows", name, bound, field)
			}
			*d -= time.Second
		}
	}
}

func TestBoundsDependOnlyOnTheirTerms(t *testing.T) {
	attach := []string{"RequestTimeout", "BackoffCap", "Slack"}
	election := []string{"Election", "Heartbeat", "Slack"}
	calm := []string{"Heartbeat", "Poll", "Observe", "Slack"}
	probe := []string{"ProbeInterval", "ProbeTimeout", "ProbeGrace", "CompareInterval", "Slack"}
	of := func(parts ...[]string) map[string]bool {
		all := map[string]bool{}
		for _, part := range parts {
			for _, name := range part {
				all[name] = true
			}
		}
		return all
	}
	load := []string{"Load"}
	for bound, parts := range map[string]map[string]bool{
		"calm":          of(calm),
		"election":      of(election),
		"attach":        of(attach),
		"probe notice":  of(probe),
		"idle notice":   of([]string{"IdleTimeout", "Slack"}),
		"poll notice":   of([]string{"Poll", "RequestTimeout", "Slack"}),
		"stale notice":  of(probe),
		"silent notice": of(probe), // The probe notices silence before the idle timeout does.
		"lost leader":   of(election, load, attach, calm),
		"lost member":   of(load, attach, calm),
		"round":         of([]string{"Sync", "Refresh"}), // A round lasts as long as the longest of the manager's timers.
		"bearable":      of([]string{"Heartbeat"}),
		"failover":      of(election, load, probe, attach, calm),
		"idle late":     of([]string{"Heartbeat", "Observe", "Slack"}),
		"start":         of(attach, calm),
		"discovered":    of([]string{"Sync", "RequestTimeout", "Slack"}),
		"registered":    of([]string{"Refresh"}, attach, calm),
		"close":         of([]string{"RequestTimeout", "Slack"}),
		"usual":         of([]string{"Poll"}),
		"regain":        of(load, probe, attach, calm),
		"look":          of([]string{"Heartbeat", "Slack"}),
	} {
		timing := Production()
		before := boundsByName(Bounds{timing})[bound]
		for field, d := range intervals(&timing) {
			*d += time.Second
			require.Equal(t, parts[field], boundsByName(Bounds{timing})[bound] > before, "the %s bound, when %s grows", bound, field)
			*d -= time.Second
		}
	}
}

func TestBoundsAreOrdered(t *testing.T) {
	for name, timing := range timings() {
		b := Bounds{timing}
		for bound, value := range boundsByName(b) {
			if b.Timing.IdleTimeout == 0 && bound == "idle notice" || b.Timing.ProbeInterval == 0 && bound == "probe notice" {
				continue // These bounds do not apply to a manager without an idle timeout or a probe.
			}
			require.Positive(t, value, "%s: the %s bound", name, bound)
		}
		for _, pair := range [][2]string{
			{"calm", "lost member"},
			{"lost member", "lost leader"},
			{"election", "lost leader"},
			{"lost leader", "failover"},
			{"regain", "failover"},
			{"look", "calm"},
		} {
			require.Less(t, boundsByName(b)[pair[0]], boundsByName(b)[pair[1]], "%s: the %s bound and the %s bound", name, pair[0], pair[1])
		}
		require.Less(t, b.Start(1), b.Start(3), name)
	}
}

func TestSilentNoticeUsesFasterDetector(t *testing.T) {
	probe := Bounds{Production()}
	require.Equal(t, probe.ProbeNotice(), probe.silentNotice())
	timing := Production()
	timing.IdleTimeout = time.Second
	require.Equal(t, Bounds{timing}.idleNotice(), Bounds{timing}.silentNotice())
	require.Equal(t, probe.ProbeNotice(), Bounds{timing}.staleNotice(), "a member that answers is never idle")
	timing.IdleTimeout = time.Hour
	require.Equal(t, probe.ProbeNotice(), Bounds{timing}.silentNotice())
	timing.IdleTimeout = 0
	require.Equal(t, probe.ProbeNotice(), Bounds{timing}.silentNotice())
}

func TestNoticeBoundsWithoutProbe(t *testing.T) {
	reference := Bounds{Production()}
	idleOnly := Bounds{timings()["no probe"]}
	require.Equal(t, idleOnly.idleNotice(), idleOnly.silentNotice())
	require.Equal(t, reference.ProbeNotice(), idleOnly.staleNotice(),
		"a member that answers everything is never idle: what the engine's own probe takes")
	poller := Bounds{timings()["polls"]}
	require.Equal(t, poller.pollNotice(), poller.staleNotice())
	require.Equal(t, poller.pollNotice(), poller.silentNotice())
	require.Equal(t, 2*time.Second, poller.DeliveryTime()-reference.DeliveryTime(), "an update waits for the next poll")
	require.Equal(t, 3*time.Second, poller.SteadyStateLimit()-reference.SteadyStateLimit(), "which may have to be repeated")
	patient := Bounds{timingWith(func(m *Manager) { pollOnly(m); m.IdleTimeout = time.Second })}
	require.Equal(t, patient.idleNotice(), patient.silentNotice(), "the faster of the two")
	blind := Bounds{timings()["neither"]}
	require.Equal(t, reference.ProbeNotice(), blind.staleNotice())
	require.Equal(t, reference.ProbeNotice(), blind.silentNotice())
}

func TestWithinOverridesDerivedBounds(t *testing.T) {
	for name, timing := range timings() {
		b := Bounds{timing}
		require.Equal(t, b.Attach(), b.FailoverBound(3)-b.FailoverBound(2), "%s: an attempt for each member that is silent", name)
		b.Timing.Within = time.Minute
		require.Equal(t, []time.Duration{time.Minute, time.Minute}, []time.Duration{b.SteadyStateLimit(), b.FailoverBound(3)}, name)
	}
}
