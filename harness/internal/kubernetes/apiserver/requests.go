package apiserver

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"time"
)

// statusError is an error response from the server.
type statusError struct {
	status  int
	message string
}

func (e statusError) Error() string { return e.message }

// do makes a request and reads the answer into the value that answer points to, unless that is nil. body is JSON or YAML: an object to be
// created or, with PATCH, its desired state.
func (s *Server) do(ctx context.Context, method, path, body string, answer any) error {
	request, err := http.NewRequestWithContext(ctx, method, s.url+path, strings.NewReader(body))
	if err != nil {
		return err
	}
	request.Header.Set("Authorization", "Bearer "+s.token)
	request.Header.Set("Content-Type", "application/yaml") // a superset of JSON
	if method == http.MethodPatch {
		request.Header.Set("Content-Type", "application/apply-patch+yaml") // server-side apply, which also creates a missing object
	}
	request.Header.Set("Accept", "application/json")
	if path == "/apis" {
		request.Header.Set("Accept", "application/json;g=apidiscovery.k8s.io;v=v2;as=APIGroupDiscoveryList,application/json")
	}
	response, err := s.client.Do(request)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	data, err := io.ReadAll(response.Body)
	switch {
	case err != nil:
		return err
	case response.StatusCode >= http.StatusBadRequest:
		var why struct{ Message string }
		_ = json.Unmarshal(data, &why) // the body may be plain text
		return statusError{response.StatusCode, cmp.Or(why.Message, strings.TrimSpace(string(data)), response.Status)}
	case answer == nil:
		return nil
	}
	return json.Unmarshal(data, answer)
}

// create creates an object. It is not an error if the object exists, since another replica's API server may have created it.
func (s *Server) create(ctx context.Context, path, object string) error {
	err := s.do(ctx, http.MethodPost, path, object, nil)
	if r, ok := errors.AsType[statusError](err); ok && r.status == http.StatusConflict {
		return nil
	}
	return err
}

const crdPath = "/apis/apiextensions.k8s.io/v1/customresourcedefinitions"

// awaitCRDs blocks until every defined resource is served.
func (s *Server) awaitCRDs(ctx context.Context) error {
	var all struct {
		Items []struct {
			Spec struct {
				Group    string
				Names    struct{ Plural string }
				Versions []struct {
					Name   string
					Served bool
				}
			}
		}
	}
	if err := s.do(ctx, http.MethodGet, crdPath, "", &all); err != nil {
		return err
	}
	for _, one := range all.Items {
		for _, v := range one.Spec.Versions {
			path := "/apis/" + one.Spec.Group + "/" + v.Name + "/" + one.Spec.Names.Plural
			for v.Served && !s.serves(ctx, path) {
				select {
				case <-time.After(100 * time.Millisecond):
				case <-ctx.Done():
					return fmt.Errorf("kube-apiserver does not serve %s: %w", path, ctx.Err())
				}
			}
		}
	}
	return nil
}

// serves reports whether the server serves a resource and also lists it in discovery. Discovery is updated later, and clients consult it
// before they use a resource.
func (s *Server) serves(ctx context.Context, path string) bool {
	var listed struct {
		Items []struct {
			Metadata struct{ Name string }
			Versions []struct {
				Version   string
				Resources []struct{ Resource string }
			}
		}
	}
	if s.do(ctx, http.MethodGet, path, "", nil) != nil || s.do(ctx, http.MethodGet, "/apis", "", &listed) != nil {
		return false
	}
	for _, group := range listed.Items {
		for _, v := range group.Versions {
			for _, r := range v.Resources {
				if path == "/apis/"+group.Metadata.Name+"/"+v.Version+"/"+r.Resource {
					return true
				}
			}
		}
	}
	return listed.Items == nil // servers before 1.30 answer in another format
}
