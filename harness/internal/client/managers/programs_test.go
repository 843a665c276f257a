package managers

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/harness/bound"
	"github.com/stormwatch/stormwatch/harness/internal/client/subprocess"
	"github.com/stormwatch/stormwatch/harness/internal/etcd/cluster"
	"github.com/stormwatch/stormwatch/harness/internal/etcd/engine"
	"github.com/stormwatch/stormwatch/harness/internal/model/disruption"
	"github.com/stormwatch/stormwatch/harness/internal/model/runstate"
	"github.com/stormwatch/stormwatch/harness/record"
)

// A program that exits is restarted only soon after a fault starts or ends. Otherwise a program that crashes in a loop would pass for as
// long as a fault lasts, although it serves none of its users.
func TestRestartAllowedOnlySoonAfterFault(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		timing := bound.Outside().With(bound.Manager{})
		r := runstate.New(t.Context(), "", timing, 0)
		defer r.End()
		r.Recorder.Cluster("alpha", []string{"m1", "m2", "m3"})
		m := &Launcher{
			Manager: &Manager{run: r, Recorder: r.Recorder, Number: 1},
			Program: &subprocess.Program{Exec: subprocess.Exec{Restart: true, Ready: 30 * time.Second}},
		}
		m.Clusters = []*cluster.Cluster{cluster.New(r, nil, &cluster.Workload{}, engine.Spec{Name: "alpha", Members: 3}, timing)}
		may := func() bool { return m.allowRestart(10 * time.Second) }

		require.False(t, may())
		heal := r.Recorder.Fault(record.Fault{Text: "HangDisk(alpha/m1)", Scope: record.Scope{Cluster: "alpha"}})
		require.True(t, may())
		r.Recorder.Look(func(r *record.Record) {
			require.Equal(t, record.FailoverBound{Name: record.UserLimit, Recovery: 40 * time.Second}, r.Faults[len(r.Faults)-1].Bound,
				"the pause and the start")
		})
		<-time.After(time.Minute)
		require.False(t, may())
		m.Program.NoFacts.Store(true)
		require.True(t, may(), "it hides nothing")
		m.Program.NoFacts.Store(false)
		heal()
		require.True(t, may())

		<-time.After(time.Minute)
		require.False(t, may())
		began := r.Elapsed()
		// Simulate a control read that takes 3 s without any fault, as it may when the machine's own disk is slow.
		<-time.After(3 * time.Second)
		r.Recorder.ControlRead(disruption.ControlRead{Cluster: "alpha", Member: "m1", Sent: began, Answered: r.Elapsed()})
		require.True(t, may(), "no fault, but the control client could not read")
		<-time.After(time.Minute)
		r.Recorder.ControlRead(disruption.ControlRead{Cluster: "alpha", Member: "m1", Sent: r.Elapsed(), Answered: r.Elapsed()})
		require.False(t, may())
	})
}

func TestActiveClientFaultExcusesExit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		timing := bound.Outside().With(bound.Manager{})
		r := runstate.New(t.Context(), "", timing, 0)
		defer r.End()
		r.Recorder.Cluster("alpha", []string{"m1"})
		m := &Launcher{Manager: &Manager{run: r, Recorder: r.Recorder, Number: 1}, Program: &subprocess.Program{}}
		m.Clusters = []*cluster.Cluster{cluster.New(r, nil, &cluster.Workload{}, engine.Spec{Name: "alpha", Members: 1}, timing)}
		require.False(t, m.hasReasonToExit())
		heal := r.Recorder.Fault(record.Fault{Name: "HangManagerDisk", Scope: record.Scope{Manager: 1}})
		<-time.After(5 * time.Minute)
		require.True(t, m.hasReasonToExit())
		heal()
		<-time.After(5 * time.Minute)
		require.False(t, m.hasReasonToExit())
	})
}
