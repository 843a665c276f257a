package observe

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/stormwatch/stormwatch/harness/internal/model/runstate"
	"github.com/stormwatch/stormwatch/harness/record"
	"github.com/stormwatch/stormwatch/internal/redact"
)

// This file defines the JSON format in which a manager in any language reports its state, and fetches such reports from a URL. Begin
// reading at [Report].

// ReportFormat identifies the format of views. A view may omit the format, but must not name a different one.
const ReportFormat = "stormwatch.view/1"

// Report is a manager's report of what it believes its clusters contain. The manager serves it as JSON at its --view URL, or prints it as
// one line of standard output.
type Report struct {
	// Format is "stormwatch.view/1", or empty.
	Format string `json:"format,omitempty"`
	// Clusters are the clusters that the manager manages. Unknown clusters are ignored.
	Clusters []ClusterReport `json:"clusters"`
}

// ClusterReport is what a manager currently believes about a cluster. It has facts or keys, not both. With neither, the previous facts stay
// valid.
type ClusterReport struct {
	Cluster string `json:"cluster"`
	// Revision is the etcd revision that the view is based on: it shows every update up to it. Zero or omitted: unknown.
	Revision int64 `json:"revision,omitempty"`
	// Facts are the entries of the view, by kind and name. The workload defines the kinds and names.
	Facts map[string]map[string]string `json:"facts,omitempty"`
	// Keys are the keys and values of the workload's prefixes, for a manager that mirrors them as they are. The harness derives facts from
	// them.
	Keys map[string]string `json:"keys,omitempty"`
	// Owns are the names of the locks that the manager holds now: it acts as their owner.
	Owns []string `json:"owns,omitempty"`
	// Keeps are the manager's own keys that must exist in the cluster now, such as a registration under a lease.
	Keeps []string `json:"keeps,omitempty"`
	// Healthy is whether the manager considers its view up to date. It is omitted or null if the manager does not know.
	Healthy *bool `json:"healthy,omitempty"`
	// Error is the manager's last error for this cluster, if any.
	Error string `json:"error,omitempty"`
}

// UnmarshalJSON also accepts a revision in quotes, as etcd's JSON API spells it.
func (c *ClusterReport) UnmarshalJSON(text []byte) (err error) {
	type plain ClusterReport
	read := struct {
		*plain
		Revision json.Number `json:"revision"`
	}{plain: (*plain)(c)}
	decoder := json.NewDecoder(bytes.NewReader(text))
	decoder.DisallowUnknownFields() // otherwise a mistyped field would look like a view that never changes
	if err = decoder.Decode(&read); err == nil && read.Revision != "" {
		c.Revision, err = read.Revision.Int64()
	}
	return err
}

// maxViewSize is how large a view may be.
const maxViewSize = 16 << 20

// ReadReport decodes and validates one report.
func ReadReport(r io.Reader) (Report, error) {
	var v Report
	decoder := json.NewDecoder(io.LimitReader(r, maxViewSize))
	decoder.DisallowUnknownFields()
	if err := decoder.Decode(&v); err != nil {
		return v, fmt.Errorf("the view is malformed: %w", err)
	}
	if v.Format != "" && v.Format != ReportFormat {
		return v, fmt.Errorf("the view has the format %q, want %q", v.Format, ReportFormat)
	}
	for _, c := range v.Clusters {
		if c.Facts != nil && c.Keys != nil {
			return v, fmt.Errorf("the view of %q has facts and keys, want one of them", c.Cluster)
		}
	}
	return v, nil
}

// IsReport reports whether a line of a program's output is meant to be a view, and not a log line. That is the case if the line is a JSON
// object whose format begins with "stormwatch", or whose clusters are a list of objects. A log line may have an empty list of clusters too,
// so a line without any cluster counts only if it is a valid view.
func IsReport(line string) bool {
	var fields struct{ Format, Clusters json.RawMessage }
	if !strings.HasPrefix(line, "{") || json.Unmarshal([]byte(line), &fields) != nil {
		return false
	}
	if bytes.HasPrefix(fields.Format, []byte(`"stormwatch`)) {
		return true
	}
	var clusters []*struct{}
	if json.Unmarshal(fields.Clusters, &clusters) != nil {
		return false
	}
	if len(clusters) == 0 {
		_, err := ReadReport(strings.NewReader(line))
		return err == nil
	}
	return slices.ContainsFunc(clusters, func(c *struct{}) bool { return c != nil })
}

// Of returns the view of the named cluster, and whether there is one.
func (v Report) Of(cluster string) (ClusterReport, bool) {
	i := slices.IndexFunc(v.Clusters, func(c ClusterReport) bool { return c.Cluster == cluster })
	if i < 0 {
		return ClusterReport{}, false
	}
	return v.Clusters[i], true
}

// Known returns the entries of the view. If the view has Keys, the function of derives the entries from them. If it has Facts, each must be
// of one of the given kinds. Known returns nil if the view has neither.
func (c ClusterReport) Known(
	kinds []record.Kind, of func(keys map[string]string) map[record.Subject]string,
) (map[record.Subject]string, error) {
	if c.Keys != nil {
		return of(c.Keys), nil
	}
	if c.Facts == nil {
		return nil, nil
	}
	facts := map[record.Subject]string{}
	for kind, some := range c.Facts {
		if !slices.ContainsFunc(kinds, func(k record.Kind) bool { return k.Name == kind }) {
			var names []string
			for _, k := range kinds {
				names = append(names, k.Name)
			}
			return nil, fmt.Errorf("the view of %s has facts of the kind %q; the workload has %s", c.Cluster, kind,
				strings.Join(names, ", "))
		}
		for name, value := range some {
			facts[record.Subject{Kind: kind, Name: name}] = value
		}
	}
	return facts, nil
}

// fetchTimeout is how long a manager may take to serve its view.
const fetchTimeout = 2 * time.Second

// PollReport polls a URL until ctx ends, and passes on each view or error. Errors never contain the URL's secrets.
func PollReport(
	ctx context.Context, address string, every time.Duration, read func(io.Reader) (Report, error), handle func(Report, error),
) {
	client := &http.Client{
		Timeout: fetchTimeout, Transport: &http.Transport{MaxIdleConnsPerHost: 1},
		CheckRedirect: func(to *http.Request, via []*http.Request) error {
			if to.URL.Hostname() != via[0].URL.Hostname() || len(via) > 3 {
				return fmt.Errorf("the view redirects to %s, which you did not specify", redact.Hide(to.URL.String()))
			}
			return nil
		},
	}
	defer client.CloseIdleConnections()
	secrets := redact.SecretsOf(address) // the server's response may echo the URL's secrets
	runstate.Poll(ctx, every, func() {
		if v, err := fetch(ctx, client, address, read); ctx.Err() == nil {
			handle(v, secrets.HideError(err))
		}
	})
}

func fetch(ctx context.Context, client *http.Client, address string, read func(io.Reader) (Report, error)) (Report, error) {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, address, nil)
	if err != nil { // err is not returned, because it may quote part of a password
		return Report{}, errors.New("the view: want a URL such as http://127.0.0.1:8080/view")
	}
	redacted := redact.Hide(address)
	response, err := client.Do(request)
	if failed, ok := errors.AsType[*url.Error](err); ok { // unwrap it, since a url.Error quotes the URL with its secrets
		err = failed.Err
	}
	if err != nil {
		return Report{}, fmt.Errorf("the view at %s: %w", redacted, err)
	}
	defer func() { _ = response.Body.Close() }()
	if response.StatusCode != http.StatusOK {
		return Report{}, fmt.Errorf("the view at %s: %s", redacted, response.Status)
	}
	v, err := read(response.Body)
	if err != nil {
		return v, fmt.Errorf("%s: %w", redacted, err)
	}
	return v, nil
}
