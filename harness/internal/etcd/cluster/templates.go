package cluster

import (
	"context"
	"slices"
	"strconv"
	"strings"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/stormwatch/stormwatch/harness/internal/model/runstate"
	"github.com/stormwatch/stormwatch/harness/record"
	"github.com/stormwatch/stormwatch/internal/format"
	"github.com/stormwatch/stormwatch/internal/redact"
)

// Template is a key that the user wants written, and the pattern of its values.
type Template struct {
	Key, Value string
	// FirstID is the value of {id} in the first write. Each key has its own range of one million ids.
	FirstID int
}

const (
	// MaxN is the highest value of {n}, which cycles from 1 to MaxN. It fits into a byte, so that {n} can be part of an IP address.
	MaxN = 250
	// firstID has nine digits: it fits into an int32, and is unlikely to occur by accident.
	firstID   = 730_000_001
	idsPerKey = 1_000_000
)

// Fill returns the value of write number i, counting from 0.
func (t Template) Fill(i int) string {
	return strings.NewReplacer("{n}", strconv.Itoa(i%MaxN+1), "{id}", strconv.Itoa(t.FirstID+i%idsPerKey)).Replace(t.Value)
}

// normalizedValue returns the template's value as [format.NormalizeValue] spells it, with its placeholders. Two unlikely numbers stand in
// for the placeholders meanwhile, because {"id": {id}} is not JSON. A filled value would not do: if hunter1 became a secret, then hunter2
// and hunter12 would both be recorded as ***2.
func (t Template) normalizedValue() string {
	const n, id = "918273645501", "918273645502"
	filled := strings.NewReplacer("{n}", n, "{id}", id).Replace(t.Value)
	return strings.NewReplacer(n, "{n}", id, "{id}").Replace(format.NormalizeValue(filled))
}

// Subject returns the name of the view's entry that holds the value of the template's key.
func (t Template) Subject() record.Subject { return record.Subject{Kind: keyKind, Name: t.Key} }

// Valid reports whether the template has a key, and its values change.
func (t Template) Valid() bool { return t.Key != "" && t.Fill(0) != t.Value }

// TemplateUsage describes a valid template in errors.
const TemplateUsage = "a key and a value with {id} or {n} in it, such as /app/limit={id}"

// keyKind is the kind of all entries in a workload of templates. Each entry is the value of one key.
const keyKind = "key"

// Templates returns the templates of a workload that [FromTemplates] made; none for any other.
func Templates(w *Workload) []Template { return w.templates }

// OwnWorkload is the name of the workload that [FromTemplates] returns.
const OwnWorkload = "own"

// RecordedValue returns the form in which the record holds a value of a template's key: normalized, and without the templates' secrets.
// Commits and views must both have this form, because the checks compare them.
func RecordedValue(w *Workload, value string) string {
	return w.secrets.Hide(format.NormalizeValue(value))
}

// FromTemplates returns a workload that keeps writing new values to keys. It sets each FirstID.
func FromTemplates(templates []Template) *Workload {
	w := &Workload{Name: OwnWorkload, Summary: "Your own keys, written with changing values.", templates: slices.Clone(templates)}
	w.Facts = func(values map[string]string) Facts {
		facts := Facts{}
		for key, value := range values {
			facts[Template{Key: key}.Subject()] = RecordedValue(w, value)
		}
		return facts
	}
	var programs []Program
	for i := range w.templates {
		w.templates[i].FirstID = firstID + i*idsPerKey
		t := w.templates[i]
		w.Prefixes, programs = append(w.Prefixes, t.Key), append(programs, Program{Name: "write " + t.Key, Run: t.write})
		w.Kinds = []record.Kind{{Name: keyKind, Every: 1}}
		w.secrets = w.secrets.Union(redact.SecretsOfTemplate(t.Key, t.Value))
		// Normalizing JSON can change how a secret is spelled.
		if normalized := t.normalizedValue(); normalized != t.Value {
			w.secrets = w.secrets.Union(redact.SecretsOfTemplate(t.Key, normalized))
		}
	}
	w.Programs = func() []Program { return programs }
	return w
}

// write writes one value after another until ctx ends.
func (t Template) write(ctx context.Context, l *Ledger) error {
	pace := l.Pace()
	defer pace.End()
	for writes := 0; pace.Next(ctx); {
		// Never skip the first write, which creates the key.
		if writes > 0 && l.cluster.load.isQuiet(t.Key) {
			continue
		}

		value := t.Fill(writes)
		writes++
		if err := l.Write(ctx, t.Subject(), RecordedValue(l.workload, value), clientv3.OpPut(t.Key, value)); err != nil {
			return err
		}
	}
	return ctx.Err()
}

// DeleteKeys stops the cluster's load as [Cluster.PauseLoad] does, and deletes the keys that the user's own workload writes. resume lets
// the load write them again. With any other workload, or a client that shows no values, the scenario ends as skipped.
func (c *Cluster) DeleteKeys() (resume func()) {
	viewless := runstate.FromRecord(c.run.Recorder, func(r *record.Record) bool { return r.Viewless || len(r.Kinds) == 0 })
	isProgram := runstate.FromRecord(c.run.Recorder, func(r *record.Record) bool { return r.Outlives })
	if len(c.ledger.workload.templates) == 0 || viewless {
		advice := runstate.AdviceIf(isProgram, ": add --write and --probe")
		c.run.Abort(runstate.SkipError("the scenario deletes a key whose value the program shows" + advice))
	}
	resume = c.PauseLoad()
	// The view gets time to show the last value, so that a failure is about the deletion.
	if _, err := c.run.Await(c.run.Bounds().SteadyStateLimit(), func() bool { return c.run.Recorder.Complete(c.name) }); err != nil {
		c.run.Abort(err)
	}
	ctx, cancel := context.WithTimeout(c.run.Context, c.run.Bounds().LostLeader())
	defer cancel()
	for _, t := range c.ledger.workload.templates {
		if err := c.ledger.Write(ctx, t.Subject(), "", clientv3.OpDelete(t.Key)); err != nil {
			c.run.Abort(err)
		}
	}
	if err := AddRevision(c); err != nil {
		c.run.Abort(err)
	}
	return resume
}

// AddRevision creates a new revision without changing any entry. A watch can still start at the compacted revision itself, so a compaction
// can remove the workload's last update only if a later revision exists.
func AddRevision(c *Cluster) error {
	ctx, cancel := context.WithTimeout(c.run.Context, c.run.Bounds().LostLeader())
	defer cancel()
	return c.ledger.Put(ctx, clientv3.OpPut(tracePrefix, ""))
}
