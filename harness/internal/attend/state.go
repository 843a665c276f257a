package attend

import (
	"context"
	"crypto/rand"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"
	"unicode/utf8"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/stormwatch/stormwatch/harness/internal/cluster"
	"github.com/stormwatch/stormwatch/harness/internal/views"
	"github.com/stormwatch/stormwatch/harness/record"
)

// keyKinds has the one kind of facts that is compared: keys.
var keyKinds = []record.Kind{{Name: "key"}}

func subject(key string) record.Subject { return record.Subject{Kind: keyKinds[0].Name, Name: key} }

// clusterState is what the cluster holds under the prefixes. It is read once, then updated by whichever member's watch delivers first. a.mu
// guards all fields but salt.
type clusterState struct {
	salt       []byte
	loaded     chan struct{} // closed when the keys were read
	generation int           // how many times they were read; the watches restart each time
	keys       map[string]entry
	next       map[string]int64 // by prefix, the first revision not yet seen

	cluster      uint64
	revision     int64            // the highest that any member has shown
	reads        []revisionSample // the latest, each with the revision that it showed
	loading      bool
	unknownSince time.Time      // up to when all writes were known, before the keys had to be reloaded
	missed       revisionSample // seen by a read but not yet by a watch; zero: nothing
}

// entry is an existing key. Its value is kept in the form used in records.
type entry struct {
	value          string
	lease, created int64
}

type revisionSample struct {
	at         time.Time
	revision   int64
	generation int // clusterState.generation at the time
}

func newClusterState() clusterState {
	salt := make([]byte, sha256.Size)
	_, _ = rand.Read(salt) // never fails
	return clusterState{salt: salt, loaded: make(chan struct{}), generation: 1}
}

// generation changes when the watches must restart.
func (a *Session) generation() int {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.state.generation
}

func (a *Session) highestRevision() revisionSample {
	a.mu.Lock()
	defer a.mu.Unlock()
	return revisionSample{time.Now(), a.state.revision, a.state.generation}
}

// handleHeader processes the response header of a quorum read, given what was known when it was sent. A lower revision or a different
// cluster invalidates the known state.
func (a *Session) handleHeader(h *pb.ResponseHeader, before revisionSample, client *clientv3.Client) {
	a.mu.Lock()
	defer a.mu.Unlock()
	t := &a.state
	switch {
	case before.generation != t.generation:
		return // the answer predates the reload
	case t.cluster != 0 && h.ClusterId != t.cluster:
		a.invalidate(fmt.Sprintf("another cluster answers, with the id %x instead of %x", h.ClusterId, t.cluster))
	case h.Revision < before.revision:
		a.invalidate(fmt.Sprintf("the cluster was restored: its revision fell from %d to %d", before.revision, h.Revision))
	case t.missed.revision > 0 && time.Since(t.missed.at) > a.Within:
		if missed := t.missed.revision; slices.ContainsFunc(a.prefixes, func(p string) bool { return t.next[p] <= missed }) {
			a.invalidate(fmt.Sprintf("no watch has delivered revision %d, which a read has shown", missed))
		}
		t.missed = revisionSample{}
	}
	t.cluster, t.revision = h.ClusterId, max(t.revision, h.Revision)
	if t.reads = append(t.reads, revisionSample{at: before.at, revision: h.Revision}); len(t.reads) > 100 {
		t.reads = t.reads[50:]
	}
	select {
	case <-t.loaded:
	default:
		if !t.loading {
			t.loading = true
			a.tasks.Go(func() { a.load(client) })
		}
	}
}

// invalidate discards the known state and starts over. The caller holds a.mu.
func (a *Session) invalidate(why string) {
	t := &a.state
	select {
	case <-t.loaded:
		t.loaded, t.unknownSince = make(chan struct{}), time.Now()
		for _, next := range t.next {
			if at := a.earliestCommit(next); at.Before(t.unknownSince) {
				t.unknownSince = at
			}
		}
	default: // already starting over
	}
	t.generation++
	t.cluster, t.revision, t.reads, t.missed = 0, 0, nil, revisionSample{}
	a.report(why)
}

// pageSize is how many keys one request reads.
const pageSize = 1000

// load reads all keys below the prefixes, at one revision.
func (a *Session) load(client *clientv3.Client) {
	held, revision, err := a.readKeys(client)
	a.mu.Lock()
	defer a.mu.Unlock()
	t := &a.state
	if t.loading = false; err != nil {
		a.tasks.Go(func() { a.handleError("the keys", err) })
		return // the next answer triggers a retry
	}
	t.keys, t.next = held, map[string]int64{}
	for _, prefix := range a.prefixes {
		t.next[prefix] = revision + 1
	}
	a.eachWindow(func(w *window) { w.recordRestore(revision) })
	close(t.loaded)
}

func (a *Session) readKeys(client *clientv3.Client) (held map[string]entry, revision int64, err error) {
	held = map[string]entry{}
	ctx, cancel := context.WithTimeout(client.Ctx(), startTimeout)
	defer cancel()
	for _, prefix := range a.prefixes {
		for from, more := prefix, true; more; {
			end := clientv3.WithRange(clientv3.GetPrefixRangeEnd(prefix))
			resp, err := client.Get(ctx, from, end, clientv3.WithLimit(pageSize), clientv3.WithRev(revision))
			if err != nil {
				return nil, 0, err
			}
			for _, kv := range resp.Kvs {
				held[string(kv.Key)] = entry{a.recordedValue(string(kv.Value)), kv.Lease, kv.CreateRevision}
				from = string(kv.Key) + "\x00"
			}
			if more = resp.More; revision == 0 {
				revision = resp.Header.Revision
			}
		}
	}
	return held, revision, nil
}

// resumeRevision returns the revision from which a watch of a prefix resumes. It blocks until that is known.
func (a *Session) resumeRevision(ctx context.Context, prefix string) int64 {
	a.mu.Lock()
	known := a.state.loaded
	a.mu.Unlock()
	select {
	case <-known:
	case <-ctx.Done():
		return 0
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.state.next[prefix]
}

// handleWatch processes a watch response, unless another watch delivered it first.
func (a *Session) handleWatch(member, prefix string, resp clientv3.WatchResponse) {
	if err := resp.Err(); err != nil && resp.CompactRevision == 0 {
		a.handleError(member, err)
		return
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	t := &a.state
	select {
	case <-t.loaded:
	default:
		return
	}
	if resp.CompactRevision > t.next[prefix] {
		a.invalidate(fmt.Sprintf("updates under %s were compacted before they were received", prefix))
		return
	}
	var commits []record.Commit // the updates of one transaction
	for i, e := range resp.Events {
		revision, key := e.Kv.ModRevision, string(e.Kv.Key)
		if revision < t.next[prefix] {
			continue
		}
		if e.Type == clientv3.EventTypeDelete {
			delete(t.keys, key)
		} else {
			t.keys[key] = entry{a.recordedValue(string(e.Kv.Value)), e.Kv.Lease, e.Kv.CreateRevision}
		}
		a.eachWindow(func(w *window) { w.recordHolding(member, key, revision) })
		if a.isCompared(key) {
			commits = append(commits, a.commit(key, revision))
		}
		if i+1 == len(resp.Events) || resp.Events[i+1].Kv.ModRevision > revision {
			a.eachWindow(func(w *window) { w.commit(a.earliestCommit(revision), commits) })
			commits = nil
		}
	}
	if n := len(resp.Events); n > 0 {
		t.next[prefix] = max(t.next[prefix], resp.Events[n-1].Kv.ModRevision+1)
		t.revision = max(t.revision, t.next[prefix]-1)
	}
}

// commit returns the update that gave a key its current value.
func (a *Session) commit(key string, revision int64) record.Commit {
	return record.Commit{Cluster: a.Cluster, Subject: subject(key), Value: a.state.keys[key].value, Revision: revision}
}

// earliestCommit returns the earliest time at which a revision can have been committed: when the last read that did not see it was sent.
func (a *Session) earliestCommit(revision int64) (at time.Time) {
	for _, r := range a.state.reads {
		if r.revision < revision && r.at.After(at) {
			at = r.at
		}
	}
	return at
}

// checkMissedEvents asks the member for writes that the watches should have delivered, up to a revision. Zero means no limit.
func (a *Session) checkMissedEvents(ctx context.Context, kv pb.KVClient, upTo int64) {
	complete := true
	for _, prefix := range a.prefixes {
		a.mu.Lock()
		next := a.state.next[prefix]
		a.mu.Unlock()
		r, err := kv.Range(ctx, &pb.RangeRequest{
			Key: []byte(prefix), RangeEnd: []byte(clientv3.GetPrefixRangeEnd(prefix)), MinModRevision: next, MaxModRevision: upTo,
			KeysOnly: true, Limit: 1,
		})
		if complete = complete && err == nil && len(r.Kvs) == 0; err != nil || len(r.Kvs) == 0 {
			continue
		}
		a.mu.Lock()
		if a.state.missed.revision == 0 {
			a.state.missed = revisionSample{at: time.Now(), revision: r.Kvs[0].ModRevision}
		}
		a.mu.Unlock()
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	if complete && a.pendingRevision == upTo {
		a.pendingRevision = 0
	}
}

// isCompared reports whether the programs should show a key.
func (a *Session) isCompared(key string) bool {
	if a.ProbeView {
		return key == a.ViewPrefixes[0]
	}
	return slices.ContainsFunc(a.ViewPrefixes, func(prefix string) bool { return strings.HasPrefix(key, prefix) })
}

// facts returns the facts for the keys that a program shows.
func (a *Session) facts(keys map[string]string) cluster.Facts {
	facts := cluster.Facts{}
	for key, value := range keys {
		if a.isCompared(key) {
			facts[subject(key)] = a.recordedValue(value)
		}
	}
	return facts
}

// replacementChars matches the U+FFFD that programs show for bytes that JSON cannot hold. Some show one per byte, others one per sequence.
var replacementChars = regexp.MustCompile("\uFFFD+")

// recordedValue returns a key's value as recorded. Values may be secrets, so by default this is a hash with a secret salt.
func (a *Session) recordedValue(text string) string {
	if strings.ContainsRune(text, utf8.RuneError) { // also matches invalid UTF-8
		text = replacementChars.ReplaceAllString(strings.ToValidUTF8(text, "\uFFFD"), "\uFFFD")
	}
	text = views.Normalize(text)
	if a.Values && text != "" {
		return text
	}
	hash := sha256.Sum256(append(a.state.salt[:sha256.Size:sha256.Size], text...))
	return "#" + hex.EncodeToString(hash[:4])
}
