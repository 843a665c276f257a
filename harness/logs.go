package harness

import (
	"github.com/stormwatch/stormwatch/internal/logs"
	"github.com/stormwatch/stormwatch/internal/redact"
)

// createLogs returns the folder for a run's logs, or nil if it keeps none. A run in virtual time has no slack, and keeps none.
func createLogs(e Engine, s Scenario, c Candidate, w *Workload, o Options) (*logs.Folder, error) {
	if o.Logs == "" || e.Timing().Slack == 0 {
		return nil, nil
	}
	secrets := redact.SecretsIn(w.Keys)
	if c.exec != nil {
		secrets = secrets.Union(c.exec.Secrets())
	}
	return logs.Create(o.Logs, s.Name, e.Name(), o.Seed, secrets)
}
