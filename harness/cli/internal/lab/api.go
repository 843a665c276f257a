package lab

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"mime"
	"net/http"
	"slices"
	"strconv"
	"strings"

	"github.com/pingcap/failpoint"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/fault"
	"github.com/stormwatch/stormwatch/harness/internal/inject/point"
	"github.com/stormwatch/stormwatch/harness/internal/model/faultkind"
)

// faultRequest is the body of POST /api/fault.
type faultRequest struct {
	// Fault is the expression of a fault, such as HangDisk(alpha/leader).
	Fault string `json:"fault"`
}

// Heal is the body of POST /api/heal, and selects the faults to heal. The zero value selects every active fault.
type Heal struct {
	// ID is the id of one fault.
	ID int `json:"id,omitempty"`
	// Fault is a fault expression, either as injected or with member names.
	Fault string `json:"fault,omitempty"`
}

func (h Heal) String() string {
	if h.ID != 0 {
		return "fault " + strconv.Itoa(h.ID)
	}
	return h.Fault
}

// matches reports whether h selects a fault.
func (h Heal) matches(i ActiveFault) bool {
	return (h.ID == 0 || h.ID == i.ID) && (h.Fault == "" || h.Fault == i.Fault || h.Fault == i.Text)
}

// healResponse is the response to POST /api/heal: the faults that were healed, the newest first.
type healResponse struct {
	Healed []ActiveFault `json:"healed"`
}

// faultOption is a fault that can be chosen on the live page.
type faultOption struct {
	Fault string `json:"fault"`
	About string `json:"about"`
	Once  bool   `json:"once"`
}

// errorResponse is the body of every error response.
type errorResponse struct {
	Error string `json:"error"`
}

// routes returns the live page and the API.
func (s *session) routes() http.Handler {
	mux := http.NewServeMux()
	mux.HandleFunc("GET /{$}", s.getPage)
	for path, one := range map[string]struct {
		method string
		serve  http.HandlerFunc
	}{
		"/api/state":    {http.MethodGet, func(w http.ResponseWriter, _ *http.Request) { writeJSON(w, http.StatusOK, s.state()) }},
		"/api/fault":    {http.MethodPost, s.postFault},
		"/api/heal":     {http.MethodPost, s.postHeal},
		"/api/faults":   {http.MethodGet, s.getFaults},
		"/api/schedule": {http.MethodGet, s.getSchedule},
		"/api/lanes":    {http.MethodGet, s.getLanes},
	} {
		mux.HandleFunc(one.method+" "+path, one.serve)
		mux.HandleFunc(path, methodNotAllowed(one.method))
	}
	mux.Handle("/failpoints/", http.StripPrefix("/failpoints", s.failpoints()))
	mux.HandleFunc("/", func(w http.ResponseWriter, r *http.Request) {
		writeError(w, http.StatusNotFound, fmt.Errorf("there is nothing at %s; the API is described in docs/lab.md", r.URL.Path))
	})
	return mux
}

// methodNotAllowed rejects a request that uses the wrong method for its path.
func methodNotAllowed(method string) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Allow", method)
		writeError(w, http.StatusMethodNotAllowed, fmt.Errorf("%s %s: want %s", r.Method, r.URL.Path, method))
	}
}

func (s *session) postFault(w http.ResponseWriter, r *http.Request) {
	var o faultRequest
	if !readJSON(w, r, &o) {
		return
	}
	f, err := fault.Parse(o.Fault)
	if err != nil {
		writeError(w, http.StatusBadRequest, err)
		return
	}
	var injected ActiveFault
	err = s.do(r.Context(), func(w *harness.World) (err error) {
		injected, err = s.inject(w, f)
		return err
	})
	if err != nil {
		writeError(w, httpStatus(err), fmt.Errorf("%s: %w", f, err))
		return
	}
	writeJSON(w, http.StatusCreated, injected)
}

func (s *session) postHeal(w http.ResponseWriter, r *http.Request) {
	var h Heal
	if !readJSON(w, r, &h) {
		return
	}
	if h.Fault != "" {
		f, err := fault.Parse(h.Fault)
		if err != nil {
			writeError(w, http.StatusBadRequest, err)
			return
		}
		h.Fault = f.String()
	}
	healed := healResponse{Healed: []ActiveFault{}}
	err := s.do(r.Context(), func(w *harness.World) error {
		list, err := s.heal(w, h)
		healed.Healed = append(healed.Healed, list...)
		return err
	})
	if err != nil {
		writeError(w, httpStatus(err), fmt.Errorf("heal: %w", err))
		return
	}
	writeJSON(w, http.StatusOK, healed)
}

// getFaults responds with the faults available for the member or cluster in the query, with default arguments.
func (s *session) getFaults(w http.ResponseWriter, r *http.Request) {
	cluster, member := r.URL.Query().Get("cluster"), r.URL.Query().Get("member")
	c, err := s.world.Find(cluster)
	if err != nil {
		writeError(w, http.StatusNotFound, err)
		return
	}
	if member != "" && !slices.ContainsFunc(c.Members(), func(m *harness.Member) bool { return m.Name() == member }) {
		writeError(w, http.StatusNotFound, fmt.Errorf("cluster %s has no member %q", cluster, member))
		return
	}
	writeJSON(w, http.StatusOK, s.faultOptions(c, member))
}

// faultOptions returns the faults available for a member, or for the cluster if member is empty. It omits faults that need TLS or
// authentication if the cluster lacks it.
func (s *session) faultOptions(c *harness.Cluster, member string) []faultOption {
	on, list := harness.Ref{Cluster: c.Name(), Member: member}, []faultOption{}
	var others []harness.Ref
	for _, m := range c.Members() {
		if m.Ref() != on {
			others = append(others, m.Ref())
		}
	}
	for _, d := range fault.All() {
		if (d.On == fault.OnCluster) != (on.Member == "") || !s.supports(d, on.Cluster) {
			continue
		}
		// These faults need a failpoint path in the manager's own code, for which there is no sensible default.
		if faultkind.Of(d.Name).Is(faultkind.InProcess) {
			continue
		}
		if f, err := fault.Usual(d.Name, on, others); err == nil {
			list = append(list, faultOption{Fault: f.String(), About: d.About, Once: d.Once})
		}
	}
	return list
}

// supports reports whether a cluster has what a fault needs.
func (s *session) supports(d fault.Description, cluster string) bool {
	for _, spec := range s.options.Clusters {
		if spec.Name == cluster {
			return (!d.TLS || spec.TLS) && (!d.Auth || spec.Auth)
		}
	}
	return false
}

// getSchedule responds with the session's faults so far, as a schedule.
func (s *session) getSchedule(w http.ResponseWriter, _ *http.Request) {
	text := s.schedule(s.snapshot()).String()
	writeJSON(w, http.StatusOK, struct {
		Schedule string `json:"schedule"`
	}{text})
}

// failpoints wraps the HTTP handler of package failpoint. It validates the terms first, because that handler accepts any terms, even ones
// that kill the process.
func (s *session) failpoints() http.Handler {
	handler := &failpoint.HttpHandler{}
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		path := strings.TrimPrefix(r.URL.Path, "/")
		switch r.Method {
		case http.MethodGet:
			handler.ServeHTTP(w, r)
			return
		case http.MethodPut, http.MethodDelete:
		default:
			methodNotAllowed("GET, PUT, DELETE")(w, r)
			return
		}
		terms, err := io.ReadAll(http.MaxBytesReader(w, r.Body, maxBodyBytes))
		if err != nil {
			writeError(w, http.StatusRequestEntityTooLarge, err)
			return
		}
		if r.Method == http.MethodPut {
			if err := s.world.CheckSwitch(point.Path(path), string(terms)); err != nil {
				writeError(w, http.StatusBadRequest, err)
				return
			}
		}
		err = s.do(r.Context(), func(world *harness.World) error {
			r.Body = io.NopCloser(strings.NewReader(string(terms)))
			handler.ServeHTTP(w, r)
			s.syncFailpoints(world)
			return nil
		})
		if err != nil {
			writeError(w, httpStatus(err), err)
			return
		}
		s.trackFailpoint(path, r.Method == http.MethodPut)
	})
}

// trackFailpoint records whether a failpoint is enabled through the API, so that it can be disabled when the session ends.
func (s *session) trackFailpoint(path string, on bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if on {
		s.enabledPoints[path] = true
	} else {
		delete(s.enabledPoints, path)
	}
}

// readJSON decodes a request's JSON body. If the body is invalid, it responds with an error and returns false.
func readJSON(w http.ResponseWriter, r *http.Request, into any) bool {
	if kind, _, err := mime.ParseMediaType(r.Header.Get("Content-Type")); err != nil || kind != "application/json" {
		writeError(w, http.StatusUnsupportedMediaType, errors.New("want a body in JSON, with Content-Type: application/json"))
		return false
	}
	decoder := json.NewDecoder(http.MaxBytesReader(w, r.Body, maxBodyBytes))
	decoder.DisallowUnknownFields()
	err := decoder.Decode(into)
	if err == nil && decoder.More() {
		err = errors.New("more than one object")
	}
	var large *http.MaxBytesError
	switch {
	case errors.As(err, &large):
		writeError(w, http.StatusRequestEntityTooLarge, fmt.Errorf("the body is larger than %d bytes", maxBodyBytes))
	case err != nil:
		writeError(w, http.StatusBadRequest, fmt.Errorf("invalid request body: %w", err))
	}
	return err == nil
}

// httpStatus returns the HTTP status for a failed command. The default is a conflict, since the command may succeed later.
func httpStatus(err error) int {
	switch {
	case errors.Is(err, errEnded):
		return http.StatusServiceUnavailable
	case errors.Is(err, errNotActive):
		return http.StatusNotFound
	}
	return http.StatusConflict
}

// writeJSON writes a JSON response.
func writeJSON(w http.ResponseWriter, status int, v any) {
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(status)
	_ = json.NewEncoder(w).Encode(v) // a write error only means that the HTTP client has disconnected
}

// writeError writes an error response.
func writeError(w http.ResponseWriter, status int, err error) {
	writeJSON(w, status, errorResponse{err.Error()})
}
