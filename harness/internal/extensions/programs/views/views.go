// Package views defines the format in which a manager in any language reports its state, and fetches it from a URL.
package views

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

	"github.com/stormwatch/stormwatch/harness/internal/model/run"
	"github.com/stormwatch/stormwatch/harness/record"
	"github.com/stormwatch/stormwatch/internal/redact"
)

// Format is the name of the format. A view may name it; another name is an error.
const Format = "stormwatch.view/1"

// Views is what a manager in any language believes now, as JSON: at its --view URL, or as a line of its standard output.
type Views struct {
	// Format is "stormwatch.view/1", or empty.
	Format string `json:"format,omitempty"`
	// Clusters are the clusters that the manager manages. Unknown clusters are ignored.
	Clusters []Cluster `json:"clusters"`
}

// Cluster is what a manager currently believes about a cluster. It has facts or keys, not both. With neither, the previous facts stay
// valid.
type Cluster struct {
	Cluster string `json:"cluster"`
	// Revision is the etcd revision that the view is based on: it shows every update up to it. Zero or omitted: unknown.
	Revision int64 `json:"revision,omitempty"`
	// Facts are the facts by kind and name, as the workload spells them.
	Facts map[string]map[string]string `json:"facts,omitempty"`
	// Keys are the keys and values of the workload's prefixes, for a manager that mirrors them as they are. The harness derives facts from
	// them.
	Keys map[string]string `json:"keys,omitempty"`
	// Owns are the names of the locks that the manager holds now: it acts as their owner.
	Owns []string `json:"owns,omitempty"`
	// Keeps are its own keys that must exist in the cluster now, such as a registration under a lease.
	Keeps []string `json:"keeps,omitempty"`
	// Healthy says whether the manager considers its view up to date. Omitted or null: it does not know.
	Healthy *bool `json:"healthy,omitempty"`
	// Error is the last error of the cluster. Empty: there was none.
	Error string `json:"error,omitempty"`
}

// UnmarshalJSON also accepts a revision in quotes, as etcd's JSON API spells it.
func (c *Cluster) UnmarshalJSON(text []byte) (err error) {
	type plain Cluster
	read := struct {
		*plain
		Revision json.Number `json:"revision"`
	}{plain: (*plain)(c)}
	decoder := json.NewDecoder(bytes.NewReader(text))
	decoder.DisallowUnknownFields() // a mistyped field would be a view that never changes
	if err = decoder.Decode(&read); err == nil && read.Revision != "" {
		c.Revision, err = read.Revision.Int64()
	}
	return err
}

// maxViewSize is how large a view may be.
const maxViewSize = 16 << 20

// Read reads a view.
func Read(r io.Reader) (Views, error) {
	var v Views
	decoder := json.NewDecoder(io.LimitReader(r, maxViewSize))
	decoder.DisallowUnknownFields()
	if err := decoder.Decode(&v); err != nil {
		return v, fmt.Errorf("the view is malformed: %w", err)
	}
	if v.Format != "" && v.Format != Format {
		return v, fmt.Errorf("the view has the format %q, want %q", v.Format, Format)
	}
	for _, c := range v.Clusters {
		if c.Facts != nil && c.Keys != nil {
			return v, fmt.Errorf("the view of %q has facts and keys, want one of them", c.Cluster)
		}
	}
	return v, nil
}

// IsView reports whether a line that a program prints is a view, or meant to be one, and not its log: it names the format, or its clusters
// are a list of objects. A log may have an empty list too, so a line without any cluster is a view only if it is valid.
func IsView(line string) bool {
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
		_, err := Read(strings.NewReader(line))
		return err == nil
	}
	return slices.ContainsFunc(clusters, func(c *struct{}) bool { return c != nil })
}

// Of finds the view of a cluster.
func (v Views) Of(cluster string) (Cluster, bool) {
	i := slices.IndexFunc(v.Clusters, func(c Cluster) bool { return c.Cluster == cluster })
	if i < 0 {
		return Cluster{}, false
	}
	return v.Clusters[i], true
}

// Known returns the facts of a view for a workload with these kinds; of derives facts from keys. It returns nil if the view has neither
// facts nor keys.
func (c Cluster) Known(kinds []record.Kind, of func(keys map[string]string) map[record.Subject]string) (map[record.Subject]string, error) {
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

// Poll polls a URL until ctx ends, and passes on each view or error. Errors never contain the URL's secrets.
func Poll(ctx context.Context, address string, every time.Duration, read func(io.Reader) (Views, error), handle func(Views, error)) {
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
	secrets := redact.SecretsOf(address) // the service may repeat them
	run.Poll(ctx, every, func() {
		if v, err := fetch(ctx, client, address, read); ctx.Err() == nil {
			handle(v, secrets.HideError(err))
		}
	})
}

func fetch(ctx context.Context, client *http.Client, address string, read func(io.Reader) (Views, error)) (Views, error) {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, address, nil)
	if err != nil { // its text may have a part of a password
		return Views{}, errors.New("the view: want a URL such as http://127.0.0.1:8080/view")
	}
	redacted := redact.Hide(address)
	response, err := client.Do(request)
	if failed, ok := errors.AsType[*url.Error](err); ok { // its text contains the full URL, possibly a redirect's
		err = failed.Err
	}
	if err != nil {
		return Views{}, fmt.Errorf("the view at %s: %w", redacted, err)
	}
	defer func() { _ = response.Body.Close() }()
	if response.StatusCode != http.StatusOK {
		return Views{}, fmt.Errorf("the view at %s: %s", redacted, response.Status)
	}
	v, err := read(response.Body)
	if err != nil {
		return v, fmt.Errorf("%s: %w", redacted, err)
	}
	return v, nil
}
