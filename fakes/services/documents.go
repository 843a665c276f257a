package services

import (
	"context"
	"fmt"
	"strings"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/stormwatch/stormwatch/fakes/internal/instance"
	"github.com/stormwatch/stormwatch/harness"
)

// This file has the workload of a configuration store: many documents, plus a large one that changes constantly. Together they fit
// within gRPC's default message limit of 4 MiB. Half a minute of changes does not, and etcd sends those in one message when a watch
// reconnects.

// documentKind is the kind of this workload's view entries. Each is a named document, whose value is its text.
const documentKind = "document"

var documents = instance.KeyedKind{Name: documentKind, Prefix: "/documents/"}

const (
	archiveSize = 300 // documents that are written once
	batchSize   = 100 // documents per transaction; etcd allows 128 operations and 1.5 MiB
)

// Documents returns the documents workload. It has an archive of documents that never change, a large document that changes at each load
// interval, one that comes and goes, and another client's key, which the manager must not touch.
func Documents() *harness.Workload {
	return &harness.Workload{
		Name:     "documents",
		Summary:  "Three hundred 10 kB documents, a 100 kB one that changes constantly, and another client's key.",
		Kinds:    []harness.Kind{{Name: documentKind, Every: 1}},
		Prefixes: []string{documents.Prefix},
		Facts:    documents.Facts,
		Programs: documentPrograms,
	}
}

func documentPrograms() []harness.Program {
	return []harness.Program{
		{Name: "archive", Run: archive},
		documents.Announcer("current", text(100_000), instance.Instance{Updates: true}),
		documents.Announcer("draft", text(10_000), instance.Instance{Period: 6}),
		{Name: "neighbour", Run: instance.Neighbour(map[string]string{"/owners/neighbour": "not yours"})},
	}
}

// text returns a document of size bytes.
func text(size int) string { return strings.Repeat("0123456789", size/10) }

// archive writes the documents that never change.
func archive(ctx context.Context, l *harness.Ledger) error {
	for first := 0; first < archiveSize; first += batchSize {
		var changes []harness.Change
		var puts []clientv3.Op
		for n := first; n < first+batchSize; n++ {
			change, put := documents.Put(fmt.Sprintf("archive/%03d", n), text(10_000), l.Stamp())
			changes, puts = append(changes, change), append(puts, put)
		}
		if err := l.WriteTogether(ctx, changes, puts...); err != nil {
			return err
		}
	}
	<-ctx.Done()
	return ctx.Err()
}
