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

	"github.com/stormwatch/stormwatch/harness/internal/etcd/cluster"
	"github.com/stormwatch/stormwatch/harness/record"
	"github.com/stormwatch/stormwatch/internal/format"
)

// keyKinds lists the kinds of view entries that attend compares. There is only one: a plain etcd key.
var keyKinds = []record.Kind{{Name: "key"}}

func subject(key string) record.Subject { return record.Subject{Kind: keyKinds[0].Name, Name: key} }

// clusterState is what the cluster holds under the prefixes. It is read once, then updated by whichever member's watch delivers first.
// sess.mu guards all fields but salt.
type clusterState struct {
	salt       []byte
	loaded     chan struct{} // closed once the keys have been read
	generation int           // incremented whenever the keys must be read again, which restarts the watches
	keys       map[string]entry
	next       map[string]int64 // by prefix, the first revision not yet seen

	cluster      uint64
	revision     int64            // the highest revision that any member has reported
	reads        []revisionSample // recent control reads, each with the revision that it returned
	loading      bool
	unknownSince time.Time      // during a reload, the time from which writes may have been missed
	missed       revisionSample // a revision that a read has seen and no watch has delivered yet; zero if none
}

// entry is the state of an existing key. Its value has already been passed through recordedValue.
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

// generation returns a number that changes whenever the watches must restart.
func (sess *Session) generation() int {
	sess.mu.Lock()
	defer sess.mu.Unlock()
	return sess.state.generation
}

func (sess *Session) highestRevision() revisionSample {
	sess.mu.Lock()
	defer sess.mu.Unlock()
	return revisionSample{time.Now(), sess.state.revision, sess.state.generation}
}

// handleHeader processes the response header of a linearizable read. before is the highest revision known when the read was sent. A lower
// revision or a different cluster ID means that the cluster was restored or replaced, so the keys are read again. The same happens if the
// watches have missed a write.
func (sess *Session) handleHeader(h *pb.ResponseHeader, before revisionSample, client *clientv3.Client) {
	sess.mu.Lock()
	defer sess.mu.Unlock()
	t := &sess.state
	switch {
	case before.generation != t.generation:
		return // the read was sent before the state was last invalidated
	case t.cluster != 0 && h.ClusterId != t.cluster:
		sess.invalidate(fmt.Sprintf("another cluster answers, with the id %x instead of %x", h.ClusterId, t.cluster))
	case h.Revision < before.revision:
		sess.invalidate(fmt.Sprintf("the cluster was restored: its revision fell from %d to %d", before.revision, h.Revision))
	case t.missed.revision > 0 && time.Since(t.missed.at) > sess.Within:
		if missed := t.missed.revision; slices.ContainsFunc(sess.prefixes, func(p string) bool { return t.next[p] <= missed }) {
			sess.invalidate(fmt.Sprintf("no watch has delivered revision %d, which a read has shown", missed))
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
			sess.tasks.Go(func() { sess.load(client) })
		}
	}
}

// invalidate discards the known state, so that the keys are read again, and reports why to the user. The caller holds sess.mu.
func (sess *Session) invalidate(why string) {
	t := &sess.state
	select {
	case <-t.loaded:
		t.loaded, t.unknownSince = make(chan struct{}), time.Now()
		for _, next := range t.next {
			if at := sess.earliestCommit(next); at.Before(t.unknownSince) {
				t.unknownSince = at
			}
		}
	default: // a reload is already pending
	}
	t.generation++
	t.cluster, t.revision, t.reads, t.missed = 0, 0, nil, revisionSample{}
	sess.report(why)
}

// pageSize is how many keys one request reads.
const pageSize = 1000

// load reads all keys below the prefixes, at one revision.
func (sess *Session) load(client *clientv3.Client) {
	held, revision, err := sess.readKeys(client)
	sess.mu.Lock()
	defer sess.mu.Unlock()
	t := &sess.state
	if t.loading = false; err != nil {
		sess.tasks.Go(func() { sess.handleError("the keys", err) })
		return // the next successful control read tries again
	}
	t.keys, t.next = held, map[string]int64{}
	for _, prefix := range sess.prefixes {
		t.next[prefix] = revision + 1
	}
	sess.eachWindow(func(w *window) { w.recordRestore(revision) })
	close(t.loaded)
}

func (sess *Session) readKeys(client *clientv3.Client) (held map[string]entry, revision int64, err error) {
	held = map[string]entry{}
	ctx, cancel := context.WithTimeout(client.Ctx(), startTimeout)
	defer cancel()
	for _, prefix := range sess.prefixes {
		for from, more := prefix, true; more; {
			end := clientv3.WithRange(clientv3.GetPrefixRangeEnd(prefix))
			resp, err := client.Get(ctx, from, end, clientv3.WithLimit(pageSize), clientv3.WithRev(revision))
			if err != nil {
				return nil, 0, err
			}
			for _, kv := range resp.Kvs {
				held[string(kv.Key)] = entry{sess.recordedValue(string(kv.Value)), kv.Lease, kv.CreateRevision}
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
func (sess *Session) resumeRevision(ctx context.Context, prefix string) int64 {
	sess.mu.Lock()
	known := sess.state.loaded
	sess.mu.Unlock()
	select {
	case <-known:
	case <-ctx.Done():
		return 0
	}
	sess.mu.Lock()
	defer sess.mu.Unlock()
	return sess.state.next[prefix]
}

// handleWatch applies a watch response from a member. Every member is watched, so it skips the events that another member has already
// delivered.
func (sess *Session) handleWatch(member, prefix string, resp clientv3.WatchResponse) {
	if err := resp.Err(); err != nil && resp.CompactRevision == 0 {
		sess.handleError(member, err)
		return
	}
	sess.mu.Lock()
	defer sess.mu.Unlock()
	t := &sess.state
	select {
	case <-t.loaded:
	default:
		return
	}
	if resp.CompactRevision > t.next[prefix] {
		sess.invalidate(fmt.Sprintf("updates under %s were compacted before they were received", prefix))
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
			t.keys[key] = entry{sess.recordedValue(string(e.Kv.Value)), e.Kv.Lease, e.Kv.CreateRevision}
		}
		sess.eachWindow(func(w *window) { w.recordHolding(member, key, revision) })
		if sess.isCompared(key) {
			commits = append(commits, sess.commit(key, revision))
		}
		if i+1 == len(resp.Events) || resp.Events[i+1].Kv.ModRevision > revision {
			sess.eachWindow(func(w *window) { w.commit(sess.earliestCommit(revision), commits) })
			commits = nil
		}
	}
	if n := len(resp.Events); n > 0 {
		t.next[prefix] = max(t.next[prefix], resp.Events[n-1].Kv.ModRevision+1)
		t.revision = max(t.revision, t.next[prefix]-1)
	}
}

// commit returns the update that gave a key its current value.
func (sess *Session) commit(key string, revision int64) record.Commit {
	return record.Commit{Cluster: sess.Cluster, Subject: subject(key), Value: sess.state.keys[key].value, Revision: revision}
}

// earliestCommit returns the earliest time at which a revision can have been committed, which is when the last read that returned a lower
// revision was sent.
func (sess *Session) earliestCommit(revision int64) (at time.Time) {
	for _, r := range sess.state.reads {
		if r.revision < revision && r.at.After(at) {
			at = r.at
		}
	}
	return at
}

// isCompared reports whether a key is expected in the programs' views.
func (sess *Session) isCompared(key string) bool {
	if sess.ProbeView {
		return key == sess.ViewPrefixes[0]
	}
	return slices.ContainsFunc(sess.ViewPrefixes, func(prefix string) bool { return strings.HasPrefix(key, prefix) })
}

// facts converts the keys and values that a program reports into view entries. It drops the keys that are not compared.
func (sess *Session) facts(keys map[string]string) cluster.Facts {
	facts := cluster.Facts{}
	for key, value := range keys {
		if sess.isCompared(key) {
			facts[subject(key)] = sess.recordedValue(value)
		}
	}
	return facts
}

// replacementChars matches a run of U+FFFD, which programs substitute for invalid UTF-8 in JSON. Some emit one per invalid byte and others
// one per invalid sequence, so runs are collapsed before values are compared.
var replacementChars = regexp.MustCompile("\uFFFD+")

// recordedValue returns a key's value as recorded. Values may be secrets, so by default this is a hash with a secret salt.
func (sess *Session) recordedValue(text string) string {
	if strings.ContainsRune(text, utf8.RuneError) { // also matches invalid UTF-8
		text = replacementChars.ReplaceAllString(strings.ToValidUTF8(text, "\uFFFD"), "\uFFFD")
	}
	normalized := format.NormalizeValue(text)
	// A value that contains the login's password is hashed rather than masked, because masking could make different values equal.
	isShown := sess.Values && text != "" && sess.Login.Hide(normalized) == normalized
	if isShown {
		return cluster.RecordedValue(sess.workload, text)
	}
	hash := sha256.Sum256(append(sess.state.salt[:sha256.Size:sha256.Size], normalized...))
	return "#" + hex.EncodeToString(hash[:4])
}
