package apiserver

import (
	"io"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/harness/internal/kubernetes/audit"
)

// fakeServer returns a server whose requests go to a handler.
func fakeServer(t *testing.T, handler http.HandlerFunc) *Server {
	fake := httptest.NewTLSServer(handler)
	t.Cleanup(fake.Close)
	s := newServer(Setup{})
	s.url = fake.URL
	return s
}

func TestEndOfWorkRefusesOnlyNewWork(t *testing.T) {
	var s *Server
	s = fakeServer(t, func(_ http.ResponseWriter, r *http.Request) {
		require.Equal(t, "Bearer "+s.token, r.Header.Get("Authorization"))
	})
	require.NoError(t, s.work.open(s.url, s.client.Transport))
	defer s.work.close()
	work := &Server{url: s.work.url, token: s.token, client: s.client}
	require.NoError(t, work.do(t.Context(), http.MethodPost, "/pods", "{}", nil))
	s.EndWork()
	require.ErrorContains(t, work.do(t.Context(), http.MethodPost, "/pods", "{}", nil), "accepts no more work")
	require.Error(t, work.do(t.Context(), http.MethodDelete, "/pods/a", "", nil))
	require.NoError(t, work.do(t.Context(), http.MethodGet, "/pods", "", nil))
	require.NoError(t, work.do(t.Context(), http.MethodPatch, "/pods/a/status", "{}", nil), "as a kubelet")
	require.NoError(t, s.do(t.Context(), http.MethodPost, "/pods", "{}", nil), "as the harness, or the user's check")
}

func TestProvokeReportsWhatBecameOfTheObject(t *testing.T) {
	for goes, finalizers := range map[bool]string{true: "", false: "f"} {
		patches := make(chan string, 1)
		s := fakeServer(t, func(w http.ResponseWriter, r *http.Request) {
			switch body, _ := io.ReadAll(r.Body); {
			case r.URL.Path != "/api/v1/namespaces/a/pods/b" || goes && len(patches) > 0:
				w.WriteHeader(http.StatusNotFound)
			case r.Method == http.MethodPatch:
				patches <- string(body)
			default:
				_, _ = io.WriteString(w, `{"apiVersion":"v1","kind":"Pod","metadata":{"name":"b","uid":"1","finalizers":["f"]}}`)
			}
		})
		s.Proxy = &Proxy{groups: map[string][]string{"pods": {"/api/v1"}}}
		d, err := s.Provoke(t.Context(), audit.Write{Did: audit.Annotated, Resource: "pods", Name: "a/b", UID: "1"},
			time.Millisecond)
		require.NoError(t, err)
		require.Equal(t, finalizers, d.Finalizers)
		require.JSONEq(t, `{"apiVersion":"v1","kind":"Pod","metadata":{"name":"b","uid":"1","annotations":{"stormwatch/reconcile":"now"}}}`,
			<-patches)
	}
}
