package objects

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// This file classifies the writes of a Kubernetes controller into kinds, and chooses the kinds that faults should target. Begin
// reading at [WriteKind] and [HistoryOf].
//
// A parent is an object without an owner that a client other than the controller has written. A reconcile is the sequence of the
// controller's writes for a parent, until another client writes that parent again.

// WriteKind selects a class of writes. Its text form has a verb and a resource as in RBAC, then what last happened to the parent, and then
// a count. For example, update:stores/status:edited:2 is the second update of a Store's status after its parent was edited.
type WriteKind struct {
	Verb     string // Create, Update or Delete
	Resource string // with its subresource, if any
	// After is Created, Edited or Deleted, and Nth counts from 1. If both are zero, the kind matches writes regardless of their parent.
	After string
	Nth   int
	// Position, if not zero, replaces the other fields. It selects the nth write for a parent; see [audit.Write.Step].
	Position int
}

// The verbs. A patch is an update, unless it creates the object.
const (
	Create = "create"
	Update = "update"
	Delete = "delete"
)

// The values of WriteKind.After, which describe another client's last write to the parent.
const (
	Created = "created"
	Edited  = "edited"
	Deleted = "deleted"
)

// Untried is a wildcard argument, and the text of the zero kind. When a fault is injected with it, it selects the most promising kind of
// write that this fault has not hit yet in the run.
const Untried = "untried"

const resourcePattern = `[a-z][a-z0-9-]*`

var (
	resourceSyntax = regexp.MustCompile(`^` + resourcePattern + `$`)
	kindSyntax     = regexp.MustCompile(
		`^(create|update|delete):(` + resourcePattern + `(?:/[a-z]+)?)(?::(created|edited|deleted)(?::([1-9]\d{0,3}))?)?$`)
)

// IsResource reports whether a text can be the name of a resource.
func IsResource(text string) bool { return resourceSyntax.MatchString(text) }

// HasVerb reports whether text starts with a verb and a colon, and so is probably meant as a [WriteKind], even if ParseWriteKind rejects
// it.
func HasVerb(text string) bool {
	verb, _, ok := strings.Cut(text, ":")
	return ok && slices.Contains([]string{Create, Update, Delete, "patch", "apply"}, verb)
}

// ParseWriteKind reads what [WriteKind.String] prints.
func ParseWriteKind(text string) (WriteKind, error) {
	if position, err := strconv.Atoi(text); err == nil && position > 0 || text == Untried {
		return WriteKind{Position: position}, nil
	}
	part := kindSyntax.FindStringSubmatch(text)
	if part == nil {
		return WriteKind{}, fmt.Errorf("%q is neither a position nor a kind of write: that is create, update or delete, a resource in "+
			"lower case, and optionally created, edited or deleted, as in update:configmaps:edited", text)
	}
	k := WriteKind{Verb: part[1], Resource: part[2], After: part[3]}
	if k.After != "" {
		k.Nth, _ = strconv.Atoi(cmp.Or(part[4], "1"))
	}
	return k, nil
}

func (k WriteKind) String() string {
	switch {
	case k.Position != 0:
		return strconv.Itoa(k.Position)
	case k.Verb == "":
		return Untried
	case k.After == "":
		return k.Verb + ":" + k.Resource
	case k.Nth == 1:
		return k.Verb + ":" + k.Resource + ":" + k.After
	}
	return fmt.Sprintf("%s:%s:%s:%d", k.Verb, k.Resource, k.After, k.Nth)
}

// Includes reports whether a write is of this kind.
func (k WriteKind) Includes(w *Write) bool {
	if k.Position != 0 {
		return w.Step == k.Position
	}
	return k == w.Kind || k == w.Kind.general()
}

// general returns k with only its verb and resource, which matches such writes for any parent.
func (k WriteKind) general() WriteKind { return WriteKind{Verb: k.Verb, Resource: k.Resource} }
