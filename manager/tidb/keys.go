package tidb

import (
	"encoding/binary"
	"encoding/json"
	"fmt"
	"regexp"
	"strings"

	"github.com/stormwatch/stormwatch/manager/guard"
)

const (
	topologyPrefix   = "/topology/tidb/"
	keyspacePrefix   = "/keyspaces/tidb/"
	checkpointPrefix = "/tidb/br-stream/checkpoint/"
	checkpointSuffix = "/central_global"
)

// Other keys under the prefixes are ignored. Under the checkpoint prefix, they belong to individual stores.
var (
	infoKey       = regexp.MustCompile(`^(?:/keyspaces/tidb/([^/]+))?/topology/tidb/([^/]+)/info$`)
	checkpointKey = regexp.MustCompile(`^/tidb/br-stream/checkpoint/[^/]+/central_global$`)
)

// values holds the parsed values under one prefix.
type values[T any] struct {
	// parse returns a key's parsed value, or nil for an unrelated key. before is the previous value, nil if the key is new.
	parse func(watched guard.Snapshot, key string, before *T) (*T, error)
	keys  map[string]keyState[T]
	// history is the cluster history that the keys belong to.
	history int
}

// keyState is the state of a key: its newest valid value since it was created, and the error for a later invalid write. Either may be nil.
type keyState[T any] struct {
	valid     *T
	malformed *MalformedError
	// created and revision come from the write that was read last.
	created, revision int64
}

// update parses the values written since the last call, and returns an error for each invalid value.
func (v *values[T]) update(cluster string, watched guard.Snapshot) (refused []*MalformedError) {
	before := v.keys
	if watched.History != v.history {
		before, v.history = nil, watched.History // the same revisions now refer to different writes
	}
	v.keys = make(map[string]keyState[T])
	for key, value := range watched.Values {
		now := before[key]
		if now.revision == value.ModRevision {
			v.keys[key] = now
			continue
		}
		if now.created != value.CreateRevision {
			now.valid = nil
		}
		now.created, now.revision = value.CreateRevision, value.ModRevision
		good, err := v.parse(watched, key, now.valid)
		switch {
		case err != nil:
			where := guard.Where{Cluster: cluster, Endpoint: watched.Endpoint, Key: key}
			now.malformed = &MalformedError{Where: where, Revision: value.ModRevision, Err: err}
			refused = append(refused, now.malformed)
		case good == nil:
			continue
		default:
			now.valid, now.malformed = good, nil
		}
		v.keys[key] = now
	}
	return refused
}

// parseBackend parses a TiDB server's info key.
func parseBackend(watched guard.Snapshot, key string, _ *Backend) (*Backend, error) {
	if !strings.HasSuffix(key, "/info") { // every update brings all ttl keys here, and the expression is slow
		return nil, nil
	}

	parts := infoKey.FindStringSubmatch(key)
	if parts == nil {
		return nil, nil
	}
	backend := &Backend{Keyspace: parts[1], Address: parts[2]}
	if err := json.Unmarshal([]byte(watched.Values[key].Value), backend); err != nil {
		return nil, fmt.Errorf("server info is not the expected JSON: %w", err)
	}
	return backend, nil
}

// Checkpoint is the global checkpoint of a log backup task, as one write set it.
type Checkpoint struct {
	// Value is a TSO.
	Value uint64
	// Revision is the revision of the write, Created the revision of the write that created the key. An advancer never lowers a checkpoint,
	// so Value only rises as long as Created and History are the same. A key that was recreated belongs to a new task with the same name.
	Revision, Created int64
	// History is how often the cluster was found restored from a backup, which also brings an old checkpoint back.
	History int
}

func parseCheckpoint(watched guard.Snapshot, key string, before *Checkpoint) (*Checkpoint, error) {
	value := watched.Values[key]
	switch {
	case !checkpointKey.MatchString(key):
		return nil, nil
	case len(value.Value) != 8:
		return nil, fmt.Errorf("checkpoint has %d bytes instead of 8", len(value.Value))
	}
	next := &Checkpoint{
		Value:    binary.BigEndian.Uint64([]byte(value.Value)),
		Revision: value.ModRevision, Created: value.CreateRevision, History: watched.History,
	}
	if before != nil && next.Value < before.Value {
		return nil, fmt.Errorf("checkpoint goes back from %d to %d", before.Value, next.Value)
	}
	return next, nil
}
