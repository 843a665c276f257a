package trials

import (
	"time"

	"go.uber.org/zap"

	"github.com/stormwatch/stormwatch/harness/internal/client/managers"
	"github.com/stormwatch/stormwatch/harness/internal/etcd/engine"
)

// SeriesConfig holds everything that a series needs from package harness, which this package cannot import.
type SeriesConfig struct {
	Scenario Scenario
	// Trials makes the scenario of a trial from its schedule. It is nil if Scenario is itself a trial.
	Trials func(schedule string) (Scenario, error)
	// RunWithoutFault only starts the client. RunQuiet also stops all updates, for as long as a stalled read may take.
	RunWithoutFault, RunQuiet RunFunc
	// NotJudged returns the result of a run that could not be made.
	NotJudged func(cause error) *Result

	Kind managers.Kind
	// NamedClusters are the clusters that a program's command names in placeholders.
	NamedClusters []string
	// HasCheck means that the user has given a check of the end state.
	HasCheck bool
	// Limit and LimitsByFault are the user limits for recovery. Limit is zero if the user has set none.
	Limit         time.Duration
	LimitsByFault map[string]time.Duration

	// MaxTrials limits the number of trials. Zero selects the default, and a negative value means no limit.
	MaxTrials int
	Virtual   bool // the runs are in virtual time
	Host      Host[*Result]
	Log       *zap.Logger // may be nil
}

// Scenario is a harness.Scenario whose clusters a series may change.
type Scenario struct {
	Clusters []engine.Spec
	Run      RunFunc
}

// RunFunc executes one run under the control of t. part is appended to the series' name to name the run's logs.
type RunFunc func(part string, clusters []engine.Spec, t *Run) *Result
