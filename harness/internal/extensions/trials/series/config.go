package series

import (
	"time"

	"go.uber.org/zap"

	"github.com/stormwatch/stormwatch/harness/engine"
	"github.com/stormwatch/stormwatch/harness/internal/client/managers"
	"github.com/stormwatch/stormwatch/harness/internal/extensions/trials"
)

// Config is all that a series needs of package harness.
type Config struct {
	Scenario Scenario
	// Trials makes the scenario of a trial from its schedule. It is nil if Scenario is itself a trial.
	Trials func(schedule string) (Scenario, error)
	// RunWithoutFault only starts the client. RunQuiet also leaves all keys without updates, for as long as a read may stall.
	RunWithoutFault, RunQuiet RunFunc
	// NotJudged returns the result of a run that could not be made.
	NotJudged func(cause error) *Result

	Kind managers.Kind
	// NamedClusters are those in a program's command.
	NamedClusters []string
	// HasCheck means that the user has given a check of the end state.
	HasCheck bool
	// Limit and LimitsByFault are how soon the client promises to recover; zero if it does not.
	Limit         time.Duration
	LimitsByFault map[string]time.Duration

	// MaxTrials limits the number of trials. Zero: the default.
	MaxTrials int
	Virtual   bool // the runs are in virtual time
	Host      trials.Host[*Result]
	Log       *zap.Logger // may be nil
}

// Scenario is a harness.Scenario whose clusters a series may change.
type Scenario struct {
	Clusters []engine.Spec
	Run      RunFunc
}

// RunFunc makes an ordinary run that t drives. Its logs are named after the series and part.
type RunFunc func(part string, clusters []engine.Spec, t *trials.Run) *Result
