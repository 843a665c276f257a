package attend_test

import (
	"context"
	"io"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/cli/internal/attend"
	"github.com/stormwatch/stormwatch/harness/fault"
	"github.com/stormwatch/stormwatch/harness/record"
	"github.com/stormwatch/stormwatch/internal/testutil"
)

// editedProgram is a polling program whose views pass through edit, which also gets the time since the program's start.
func editedProgram(
	edit func(since time.Duration, view map[string]any) map[string]any,
) func(context.Context, harness.Target, func(map[string]any)) {
	return func(ctx context.Context, target harness.Target, report func(map[string]any)) {
		began := time.Now()
		pollingProgram(ctx, target, func(view map[string]any) { report(edit(time.Since(began), view)) })
	}
}

func TestProgramMustReturnByTheEnd(t *testing.T) {
	testutil.SkipIfShort(t)
	for returns, want := range map[time.Duration]record.Outcome{35 * time.Second: record.Passed, time.Hour: record.NotJudged} {
		dies := editedProgram(func(since time.Duration, view map[string]any) map[string]any {
			if since > 15*time.Second && since < returns {
				view["revision"] = "invalid, which counts as no answer"
			}
			return view
		})
		s := runSession(t, dies, nil, func(w *harness.World) {
			w.StartManager()
			w.Sleep(10 * time.Second)
			hang := w.Inject(fault.HangDisk(w.Cluster("alpha").Followers()[0]))
			w.Sleep(30 * time.Second)
			hang.Heal()
			w.Sleep(10 * time.Second)
		})
		require.NoError(t, s.err)
		require.Equal(t, want, s.results[0].Outcome, s.results[0].String())
	}
}

func TestInputMustLastAsLongAsTimedSession(t *testing.T) {
	testutil.SkipIfShort(t)
	for timed, want := range map[bool]record.Outcome{false: record.Passed, true: record.NotJudged} {
		endsEarly := func(o *attend.Options) {
			o.HasDuration = timed
			input := o.In.(io.Closer)
			time.AfterFunc(20*time.Second, func() { _ = input.Close() })
		}
		s := runSession(t, pollingProgram, endsEarly, runOneMinute)
		require.Equal(t, want, s.results[0].Outcome, s.results[0].String())
	}
}

func TestLongDisruptionNeedsAWrite(t *testing.T) {
	testutil.Long(t)
	hang := func(c *harness.Cluster) fault.Fault { return fault.HangDisk(c.Followers()[0]) }
	outage := func(c *harness.Cluster) fault.Fault { return fault.LoseQuorum(c) }
	for name, test := range map[string]struct {
		fault       func(*harness.Cluster) fault.Fault
		length      time.Duration
		writesAfter bool
		want        record.Outcome
	}{
		"a 30 s hang of a follower without a write during it is not judged": {hang, 30 * time.Second, true, record.NotJudged},
		"an 8 s hang of a follower passes without a write during it":        {hang, 8 * time.Second, true, record.Passed},
		"an outage without a write after it is not judged":                  {outage, 30 * time.Second, false, record.NotJudged},
		"an outage passes if writes follow it":                              {outage, 30 * time.Second, true, record.Passed},
	} {
		t.Run(name, func(t *testing.T) {
			s := runSession(t, pollingProgram, nil, func(w *harness.World) {
				alpha := w.Cluster("alpha")
				w.StartManager()
				w.Sleep(10 * time.Second)
				resume := alpha.PauseLoad()
				w.Sleep(3 * time.Second)
				disruptions := w.Inject(test.fault(alpha))
				w.Sleep(test.length)
				disruptions.Heal()
				w.Sleep(10 * time.Second)
				if test.writesAfter {
					resume()
				}
				w.Sleep(20 * time.Second)
			})
			require.NoError(t, s.err)
			require.Equal(t, test.want, s.results[0].Outcome, s.results[0].String())
			if test.want == record.NotJudged {
				require.Contains(t, s.results[0].Cause, "was written during")
			}
		})
	}
}

func TestOnlyStartingProgramGetsTimeToStart(t *testing.T) {
	testutil.Long(t)
	const second = time.Second
	for name, test := range map[string]struct {
		emptyUntil, awayUntil time.Duration
		want                  record.Outcome
	}{
		"a program that was already running fails with a view that is stuck for 22 s": {want: record.Failed},
		"a program that has just started passes with a view that is stuck at first":   {emptyUntil: 3 * second, want: record.Passed},
		"a program that has restarted passes with a view that is stuck at first":      {awayUntil: 12 * second, want: record.Passed},
	} {
		t.Run(name, func(t *testing.T) {
			var first map[string]any
			frozen := editedProgram(func(since time.Duration, view map[string]any) map[string]any {
				if keys, _ := view["keys"].(map[string]string); first == nil && len(keys) > 0 {
					first = view
				}
				switch {
				case since < test.emptyUntil:
					return map[string]any{}
				case since > 2*second && since < test.awayUntil:
					return map[string]any{"revision": "invalid, which counts as no answer"}
				case first != nil && since < test.awayUntil+22*second:
					return first
				}
				return view
			})
			s := runSession(t, frozen, nil, func(w *harness.World) {
				w.Sleep(2 * second) // let the workload write its first keys
				runOneMinute(w)
			})
			require.NoError(t, s.err)
			require.Equal(t, test.want, s.results[0].Outcome, s.results[0].String())
		})
	}
}
