package attend

import (
	"context"
	"crypto/rand"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"maps"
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

	cluster     uint64
	revision    int64            // the highest revision that any member has reported
	reads       []revisionSample // recent control reads, each with the revision that it returned
	loading     bool             // the keys are being read
	discarded   time.Time        // when the keys that had been read were last discarded
	failedLoads int              // the number of failed attempts to read the keys
	missed      missedWrite      // zero if the watches have missed nothing
	compacted   map[string]int64 // by prefix, the revision of a compaction that keeps a watch from resuming
}

// isLoaded reports whether the keys have been read, and have not been discarded since.
func (t *clusterState) isLoaded() bool {
	select {
	case <-t.loaded:
		return true
	default:
		return false
	}
}

// missedWrite is a write that a scan has found, and that no watch had delivered by then.
type missedWrite struct {
	found    time.Time
	prefix   string
	revision int64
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
	return clusterState{salt: salt, loaded: make(chan struct{}), generation: 1, compacted: map[string]int64{}}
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
		sess.invalidate(fmt.Sprintf("another cluster answers, with the id %x instead of %x", h.ClusterId, t.cluster), sess.syncedUntil)
	case h.Revision < before.revision:
		why := fmt.Sprintf("the cluster was restored: its revision fell from %d to %d", before.revision, h.Revision)
		sess.invalidate(why, sess.syncedUntil)
	case t.missed.revision > 0 && time.Since(t.missed.found) > sess.Within:
		if m := t.missed; t.next[m.prefix] <= m.revision {
			why := fmt.Sprintf("no watch has delivered revision %d, which a read has shown", m.revision)
			sess.invalidate(why, sess.missedSince(m.prefix))
		}
		t.missed = missedWrite{}
	}
	t.cluster, t.revision = h.ClusterId, max(t.revision, h.Revision)
	if t.reads = append(t.reads, revisionSample{at: before.at, revision: h.Revision}); len(t.reads) > 100 {
		t.reads = t.reads[50:]
	}
	switch {
	case t.loading:
	case !t.isLoaded():
		t.loading = true
		sess.tasks.Go(func() { sess.load(client) })
	case len(t.compacted) > 0:
		t.loading = true
		prefix := slices.Min(slices.Collect(maps.Keys(t.compacted)))
		revision := t.compacted[prefix]
		sess.tasks.Go(func() { sess.skipCompacted(client, prefix, revision, before.generation) })
	}
}

// invalidate discards the known state, so that the keys are read again, and reports why to the user. Writes may have been missed from the
// session's time since on. The caller holds sess.mu.
func (sess *Session) invalidate(why string, since time.Duration) {
	t := &sess.state
	if t.isLoaded() {
		t.loaded = make(chan struct{})
		t.discarded = time.Now()
	}
	sess.syncedUntil = min(sess.syncedUntil, since)
	t.generation++
	t.cluster, t.revision, t.reads, t.missed = 0, 0, nil, missedWrite{}
	clear(t.compacted)
	sess.report(why)
}

// missedSince returns the earliest time of a write that the watches of a prefix have missed. The last event of a quiet prefix may be an
// hour old, but a scan would have revealed a write that was missed so long ago. The caller holds sess.mu.
func (sess *Session) missedSince(prefix string) time.Duration {
	if at := sess.earliestCommit(sess.state.next[prefix]); !at.IsZero() {
		return sess.Now() - time.Since(at)
	}
	return sess.syncedUntil - scanInterval - sess.Within
}

// skipCompacted lets the watches of a prefix resume after a compaction, if the prefix had the known keys at the compacted revision.
// Otherwise updates were lost, and it invalidates the state.
//
// A watch resumes after its last event, so the watch of a quiet prefix meets a compaction whenever a member restarts. If that always
// invalidated the state, the programs would go unchecked during that very fault.
func (sess *Session) skipCompacted(client *clientv3.Client, prefix string, revision int64, generation int) {
	held, _, err := sess.readKeys(client, []string{prefix}, revision)
	sess.mu.Lock()
	defer sess.mu.Unlock()
	t := &sess.state
	t.loading = false
	delete(t.compacted, prefix) // a watch that still cannot resume adds the prefix again
	if err != nil || generation != t.generation || t.next[prefix] > revision {
		return
	}

	// The comparison cannot reveal a key that came and went while no member answered.
	for i := 1; i < len(t.reads); i++ {
		if from, to := t.reads[i-1].at, t.reads[i].at; to.Sub(from) > maxSilence {
			sess.eachWindow(func(w *window) { w.recordUnknown(from, time.Until(to)) })
		}
	}

	known := maps.Clone(t.keys)
	maps.DeleteFunc(known, func(key string, _ entry) bool { return !strings.HasPrefix(key, prefix) })
	if !maps.Equal(known, held) {
		sess.invalidate(fmt.Sprintf("updates under %s were compacted before they were received", prefix), sess.missedSince(prefix))
		return
	}
	t.next[prefix] = revision + 1
}

const (
	// pageSize is how many keys one request reads.
	pageSize = 1000
	// maxFailedLoads is how many attempts to read the keys may fail before a session that is starting gives up.
	maxFailedLoads = 3
)

// load reads all keys below the prefixes, at one revision.
func (sess *Session) load(client *clientv3.Client) {
	held, revision, err := sess.readKeys(client, sess.prefixes, 0)
	sess.mu.Lock()
	defer sess.mu.Unlock()
	t := &sess.state
	if t.loading = false; err != nil {
		sess.tasks.Go(func() { sess.handleError("the keys", err) })
		t.failedLoads++
		if isStarting := t.keys == nil; isStarting && t.failedLoads >= maxFailedLoads {
			sess.fail(sess.loadError(fmt.Errorf("%w; watch a narrower prefix, or run attend closer to the cluster", err)))
		}
		return // the next successful control read tries again
	}
	t.keys, t.next = held, map[string]int64{}
	for _, prefix := range sess.prefixes {
		t.next[prefix] = revision + 1
	}
	sess.eachWindow(func(w *window) { w.recordRestore(revision) })
	close(t.loaded)
}

func (sess *Session) loadError(why error) error {
	return fmt.Errorf("could not read the keys under %s: %w", strings.Join(sess.prefixes, " and "), why)
}

// readKeys returns the keys below prefixes at a revision, and that revision. Zero stands for the current revision.
func (sess *Session) readKeys(client *clientv3.Client, prefixes []string, revision int64) (map[string]entry, int64, error) {
	held := map[string]entry{}
	for _, prefix := range prefixes {
		for from, more := prefix, true; more; {
			end := clientv3.WithRange(clientv3.GetPrefixRangeEnd(prefix))
			ctx, cancel := context.WithTimeout(client.Ctx(), startTimeout)
			resp, err := client.Get(ctx, from, end, clientv3.WithLimit(pageSize), clientv3.WithRev(revision))
			cancel()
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
	if !t.isLoaded() {
		return
	}
	if resp.CompactRevision > t.next[prefix] {
		t.compacted[prefix] = resp.CompactRevision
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
