package kube

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"path"
	"strings"

	"github.com/stormwatch/stormwatch/harness/record"
)

// ErrGone means that an object does not exist, or is of a resource that the server's controller has never used.
var ErrGone = errors.New("it is gone")

// locate returns the API path of the object of a write, and how many owners it has now.
func (s *Server) locate(ctx context.Context, d record.Deed) (at string, owners int, err error) {
	s.Proxy.mu.Lock()
	groups := s.Proxy.groups[d.Resource]
	s.Proxy.mu.Unlock()
	for _, group := range groups {
		at = path.Join(group, d.Resource, path.Base(d.Name))
		if namespace, name, ok := strings.Cut(d.Name, "/"); ok && d.Resource != "namespaces" {
			at = path.Join(group, "namespaces", namespace, d.Resource, name)
		}
		var found struct {
			Metadata struct {
				UID             string
				OwnerReferences []struct{}
			}
		}
		err := s.do(ctx, http.MethodGet, at, "", &found)
		if r, ok := errors.AsType[statusError](err); err != nil && (!ok || r.status != http.StatusNotFound) {
			return "", 0, err
		}
		if err == nil && found.Metadata.UID == d.UID {
			return at, len(found.Metadata.OwnerReferences), nil
		}
	}
	return "", 0, ErrGone
}

// IsGone reports whether the object of a write is known to exist no more.
func (s *Server) IsGone(ctx context.Context, d record.Deed) bool {
	_, _, err := s.locate(ctx, d)
	return errors.Is(err, ErrGone)
}

// Delete deletes the object of a write as kubectl does, in the context "work". It spares an object with several owners.
func (s *Server) Delete(ctx context.Context, d record.Deed) error {
	at, owners, err := s.locate(ctx, d)
	if err != nil || owners > 1 {
		return err
	}
	return s.do(ctx, http.MethodDelete, at, fmt.Sprintf(`{"propagationPolicy":"Background","preconditions":{"uid":%q}}`, d.UID), nil)
}
