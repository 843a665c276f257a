package apiserver

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"path"
	"strings"

	"github.com/stormwatch/stormwatch/harness/internal/kubernetes/audit"
)

// ErrGone means that an object does not exist. It is also returned if this server's controller has never used the object's resource, since
// its API path is then unknown.
var ErrGone = errors.New("it is gone")

// locate returns the API path of the object that d wrote, and the current number of its owners.
func (s *Server) locate(ctx context.Context, d audit.Write) (at string, owners int, err error) {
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

// IsGone reports whether looking up the object that d wrote fails with [ErrGone]. After any other error, it returns false.
func (s *Server) IsGone(ctx context.Context, d audit.Write) bool {
	_, _, err := s.locate(ctx, d)
	return errors.Is(err, ErrGone)
}

// Delete deletes the object that d wrote, as the harness's user and with background propagation, like kubectl. It does nothing if the
// object has several owners.
func (s *Server) Delete(ctx context.Context, d audit.Write) error {
	at, owners, err := s.locate(ctx, d)
	if err != nil || owners > 1 {
		return err
	}
	return s.do(ctx, http.MethodDelete, at, fmt.Sprintf(`{"propagationPolicy":"Background","preconditions":{"uid":%q}}`, d.UID), nil)
}
