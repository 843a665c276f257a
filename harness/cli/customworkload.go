package cli

import (
	"fmt"
	"strings"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/internal/etcd/cluster"
	"github.com/stormwatch/stormwatch/internal/redact"
)

// customWorkload builds a workload from the user's keys, for a program that reads none of the built-in workloads.
func customWorkload(writes []string, locks []harness.Lock) (*harness.Workload, error) {
	var templates []cluster.Template
	for _, text := range writes {
		key, value, _ := strings.Cut(text, "=")
		t := cluster.Template{Key: key, Value: value}
		if !t.Valid() {
			return nil, fmt.Errorf("--write %q: want %s", redact.Hide(text), cluster.TemplateUsage)
		}
		templates = append(templates, t)
	}
	w := cluster.FromTemplates(templates)
	w.Summary, w.Locks = "The keys of --write, and what --owns names.", locks
	return w, nil
}
