package apiserver

import (
	"context"
	"encoding/json"
	"errors"
	"maps"
	"net/http"
	"path"
	"slices"
	"strings"

	"github.com/stormwatch/stormwatch/harness/internal/kubernetes/audit"
)

// Inventory lists the current objects of every resource of which a client has created an object. The audit logs alone are not enough, since
// a request that fails or is interrupted can still take effect.
func (s *Server) Inventory(ctx context.Context, h *History) (found []audit.Write, err error) {
	lists := h.resources()
	for _, list := range slices.Sorted(maps.Keys(lists)) {
		var all struct {
			Kind  string
			Items []json.RawMessage
		}
		// the resource's CRD may have been deleted
		if err := s.do(ctx, http.MethodGet, list, "", &all); err != nil && !isNotFound(err) {
			return nil, err
		}
		for _, item := range all.Items {
			d := audit.Write{Did: audit.Found, Foreign: true, Resource: lists[list]}
			o := describe(&d, item)
			d.Name = path.Join(o.Metadata.Namespace, o.Metadata.Name)
			d.Object = strings.TrimSuffix(all.Kind, "List") + " " + d.Name
			found = append(found, d)
		}
	}
	return found, nil
}

// resources returns the resources of which an object has been created, by the path that lists them.
func (h *History) resources() map[string]string {
	h.mu.Lock()
	defer h.mu.Unlock()
	return maps.Clone(h.lists)
}

func isNotFound(err error) bool {
	r, ok := errors.AsType[statusError](err)
	return ok && r.status == http.StatusNotFound
}

// ResolveKind replaces the resource name in d.Object with the object's kind, such as ConfigMap. The response to a deletion usually lacks
// the kind.
func (s *Server) ResolveKind(ctx context.Context, d *AuditEntry) {
	name, unnamed := strings.CutPrefix(d.Object, d.Resource)
	if !unnamed {
		return
	}
	if _, known := s.kinds.Load(d.list); !known {
		var group struct{ Resources []struct{ Name, Kind string } }
		_ = s.do(ctx, http.MethodGet, path.Dir(d.list), "", &group) // on error, d.Object keeps the resource name
		for _, r := range group.Resources {
			s.kinds.Store(path.Dir(d.list)+"/"+r.Name, r.Kind)
		}
	}
	if kind, known := s.kinds.Load(d.list); known {
		d.Object = kind.(string) + name
	}
}
