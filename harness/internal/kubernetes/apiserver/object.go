package apiserver

import (
	"encoding/json"
	"hash/fnv"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/stormwatch/stormwatch/harness/internal/kubernetes/audit"
)

// object holds the fields that this package reads from a request or response body. The body is a Kubernetes object, a list, or
// DeleteOptions.
type object struct {
	Kind     string
	Metadata struct {
		Namespace, Name, UID, ResourceVersion string
		Labels, Annotations                   map[string]string
		OwnerReferences                       []struct{ UID string }
		Finalizers                            []string
		DeletionTimestamp                     string
		DeletionGracePeriodSeconds            int64
	}
	Spec struct {
		HolderIdentity       string
		RenewTime            time.Time
		LeaseDurationSeconds int64
	}
	Items         []struct{} // set in the response to deletecollection
	Preconditions struct{ ResourceVersion string }
	DryRun        []string
	DeleteOptions struct{ DryRun []string } // set in an Eviction request
}

// owner returns the UID of the object's first owner.
func (o object) owner() string {
	if len(o.Metadata.OwnerReferences) == 0 {
		return ""
	}
	return o.Metadata.OwnerReferences[0].UID
}

// isTerminating reports whether the object has been deleted, but is kept for a finalizer or a grace period.
func (o object) isTerminating() bool {
	m := o.Metadata
	return m.DeletionTimestamp != "" && (len(m.Finalizers) > 0 || m.DeletionGracePeriodSeconds > 0)
}

// describe parses the object in raw, copies its UID, owner, finalizers, status and hashes to d, and returns it. If d.Partial is set, raw
// has only metadata.
func describe(d *audit.Write, raw json.RawMessage) (o object) {
	_ = json.Unmarshal(raw, &o) // a mismatch in the type of a spec field is harmless
	m := o.Metadata
	delete(m.Annotations, annotation)
	d.UID, d.Owner, d.Finalizers, d.Terminating = m.UID, o.owner(), strings.Join(m.Finalizers, " "), m.DeletionTimestamp != ""
	if d.Metadata = o.hash(m.Labels); len(m.Annotations) > 0 {
		d.Metadata = o.hash([]any{m.Labels, m.Annotations})
	}
	if !d.Partial {
		d.Content, d.Status = contentHash(raw, o), statusText(raw)
	}
	return o
}

// hash returns a hash of a part of the object. It first removes the object's name and UID from that part, so that objects which differ only
// in those get the same hash.
func (o object) hash(part any) uint64 {
	sorted, _ := json.Marshal(part) // cannot fail, since part was decoded from JSON
	hash := fnv.New64a()
	_, _ = strings.NewReplacer(o.Metadata.UID, "", o.Metadata.Name, "").WriteString(hash, string(sorted))
	return hash.Sum64()
}

// contentHash returns a hash of an object without its metadata and status.
func contentHash(raw json.RawMessage, o object) uint64 {
	var fields map[string]any
	_ = json.Unmarshal(raw, &fields) // cannot fail, since o was decoded from raw
	delete(fields, "metadata")
	delete(fields, "status")
	if spec, ok := fields["spec"].(map[string]any); ok && o.Kind == "Service" {
		removeAllocated(spec)
	}
	return o.hash(fields)
}

// removeAllocated removes the addresses and ports that the API server allocates from the spec of a Service. Otherwise no two Services would
// be identical.
func removeAllocated(spec map[string]any) {
	if isHeadless := spec["clusterIP"] == "None"; !isHeadless {
		delete(spec, "clusterIP")
		delete(spec, "clusterIPs")
	}
	delete(spec, "healthCheckNodePort")
	ports, _ := spec["ports"].([]any)
	for _, port := range ports {
		fields, _ := port.(map[string]any)
		delete(fields, "nodePort")
	}
}

// word matches a short identifier such as a phase, or the type or reason of a condition. Free text is ignored, since it differs between
// objects and may quote a secret. The identifier may contain a few short numbers, as in S3Error or HTTP503, but no long number.
var word = regexp.MustCompile(`^[A-Za-z][A-Za-z_./-]{0,79}([0-9]{1,3}[A-Za-z_./-]{1,79}){0,2}[0-9]{0,3}$`)

// statusText returns the value of [audit.Write.Status] for an object.
func statusText(raw json.RawMessage) string {
	var o struct {
		Status struct {
			Phase, State, Status string
			Conditions           []struct{ Type, Status, Reason string }
		}
	}
	_ = json.Unmarshal(raw, &o) // a field of an unexpected type stays empty
	var phases, conditions []string
	for _, field := range [][2]string{{"phase", o.Status.Phase}, {"state", o.Status.State}, {"status", o.Status.Status}} {
		if word.MatchString(field[1]) {
			phases = append(phases, field[0]+" "+field[1])
		}
	}
	for _, c := range o.Status.Conditions {
		switch {
		case !word.MatchString(c.Type):
		case c.Status == "True":
			conditions = append(conditions, c.Type)
		case c.Status == "False" && word.MatchString(c.Reason):
			conditions = append(conditions, "not "+c.Type+" ("+c.Reason+")")
		}
	}
	slices.Sort(conditions)
	return strings.Join(append(phases, conditions...), ", ")
}

// removesFinalizers reports whether patch is a merge patch that removes all finalizers, or a JSON patch that removes at least one.
func removesFinalizers(patch json.RawMessage) bool {
	isEmpty := func(list json.RawMessage) bool {
		var names []string
		return json.Unmarshal(list, &names) == nil && len(names) == 0
	}
	var merge struct{ Metadata map[string]json.RawMessage }
	if json.Unmarshal(patch, &merge) == nil {
		return isEmpty(merge.Metadata["finalizers"])
	}
	type operation struct {
		Op, Path string
		Value    json.RawMessage
	}
	var operations []operation
	_ = json.Unmarshal(patch, &operations) // if this is no JSON patch either, the result is false
	return slices.ContainsFunc(operations, func(o operation) bool {
		return strings.HasPrefix(o.Path, "/metadata/finalizers") && (o.Op == "remove" || o.Op == "replace" && isEmpty(o.Value))
	})
}

// fieldHashes returns a hash of each value of an object outside its metadata, by path. A list is one value.
func fieldHashes(raw json.RawMessage) map[string]uint64 {
	hashes := map[string]uint64{existenceField: 1}
	var walk func(prefix string, fields map[string]any)
	walk = func(prefix string, fields map[string]any) {
		for name, value := range fields {
			if nested, ok := value.(map[string]any); ok {
				walk(prefix+name+".", nested)
				continue
			}
			hash := fnv.New64a()
			_ = json.NewEncoder(hash).Encode(value) // cannot fail, since value was decoded from JSON
			hashes[prefix+name] = hash.Sum64()
		}
	}
	var fields map[string]any
	_ = json.Unmarshal(raw, &fields)
	for _, name := range []string{"apiVersion", "kind", "metadata"} {
		delete(fields, name)
	}
	walk("", fields)
	return hashes
}
