package kube

import (
	"context"
	"maps"
	"net/http"
	"path"
	"strings"

	"github.com/stormwatch/stormwatch/harness/record"
)

// Inventory lists the objects of each resource that a replica has created. An audit log may lack one, since a request that fails or is cut
// short can still take effect.
func (s *Server) Inventory(ctx context.Context, h *History) (found []record.Deed, err error) {
	h.mu.Lock()
	lists := maps.Clone(h.lists)
	h.mu.Unlock()
	for list, resource := range lists {
		var all struct {
			Kind  string
			Items []object
		}
		if err := s.do(ctx, http.MethodGet, list, "", &all); err != nil {
			return nil, err
		}
		for _, o := range all.Items {
			name := path.Join(o.Metadata.Namespace, o.Metadata.Name)
			found = append(found, record.Deed{
				Did: record.Found, Object: strings.TrimSuffix(all.Kind, "List") + " " + name, Foreign: true,
				Resource: resource, Name: name, UID: o.Metadata.UID, Owner: o.owner(),
			})
		}
	}
	return found, nil
}

// ResolveKind gives a log entry the kind of its object, which the answer to a deletion usually lacks.
func (s *Server) ResolveKind(ctx context.Context, d *AuditEntry) {
	name, unnamed := strings.CutPrefix(d.Object, d.Resource)
	if !unnamed {
		return
	}
	if _, known := s.kinds.Load(d.list); !known {
		var group struct{ Resources []struct{ Name, Kind string } }
		_ = s.do(ctx, http.MethodGet, path.Dir(d.list), "", &group) // without an answer, the resource stands in for the kind
		for _, r := range group.Resources {
			s.kinds.Store(path.Dir(d.list)+"/"+r.Name, r.Kind)
		}
	}
	if kind, known := s.kinds.Load(d.list); known {
		d.Object = kind.(string) + name
	}
}
