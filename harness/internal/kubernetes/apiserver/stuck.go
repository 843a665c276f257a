package apiserver

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"path"
	"time"

	"github.com/stormwatch/stormwatch/harness/internal/kubernetes/audit"
)

// annotation is the key of the annotation that the harness adds to an object to make the controller reconcile it again.
const annotation = "stormwatch/reconcile"

// Provoke deletes the object that d names if d.Did is [audit.Deleted], and otherwise annotates it. It then blocks until the object is gone
// or wait has passed, and returns d with the object's latest state.
func (s *Server) Provoke(ctx context.Context, d audit.Write, wait time.Duration) (audit.Write, error) {
	at, _, err := s.locate(ctx, d)
	switch {
	case err != nil:
	case d.Did == audit.Deleted:
		err = s.Delete(ctx, d)
	default:
		err = s.annotate(ctx, at, d.UID)
	}
	for deadline := time.Now().Add(wait); err == nil; {
		var raw json.RawMessage
		now := d
		if err = s.do(ctx, http.MethodGet, at, "", &raw); err == nil {
			describe(&now, raw)
		}
		if isNotFound(err) || now.UID != d.UID {
			d.Terminating, d.Finalizers = true, ""
			return d, nil
		}
		if d = now; time.Now().After(deadline) {
			break
		}
		select {
		case <-time.After(wait / 20):
		case <-ctx.Done():
		}
	}
	return d, err
}

// annotate annotates the object at an API path. The request includes the UID, so that the server-side apply cannot recreate an object that
// was just deleted.
func (s *Server) annotate(ctx context.Context, at, uid string) error {
	var o struct{ APIVersion, Kind string }
	if err := s.do(ctx, http.MethodGet, at, "", &o); err != nil {
		return err
	}
	return s.do(ctx, http.MethodPatch, at+"?fieldManager=stormwatch-reconcile", fmt.Sprintf(
		`{"apiVersion":%q,"kind":%q,"metadata":{"name":%q,"uid":%q,"annotations":{%q:"now"}}}`,
		o.APIVersion, o.Kind, path.Base(at), uid, annotation), nil)
}
