package lab

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strings"

	"github.com/stormwatch/stormwatch/internal/redact"
)

// Client calls the API of a session.
type Client struct {
	// URL is the address of the API, such as http://127.0.0.1:23790.
	URL string
	// Token is the token that the session asks for. Empty: none.
	Token string
}

// Fault injects a fault. It blocks until the fault is in force. The error says what is wrong with it, or why it cannot be injected now.
func (c Client) Fault(ctx context.Context, expression string) (InForce, error) {
	var injected InForce
	return injected, c.call(ctx, http.MethodPost, "/api/fault", faultRequest{Fault: expression}, &injected)
}

// Heal heals one fault, or all. It blocks until they are undone, and returns the faults that were in force.
func (c Client) Heal(ctx context.Context, which Heal) ([]InForce, error) {
	var healed healResponse
	return healed.Healed, c.call(ctx, http.MethodPost, "/api/heal", which, &healed)
}

// State returns the session's current state.
func (c Client) State(ctx context.Context) (State, error) {
	var s State
	return s, c.call(ctx, http.MethodGet, "/api/state", nil, &s)
}

// call makes one request. It returns an [errorResponse] as an error.
func (c Client) call(ctx context.Context, method, path string, body, into any) error {
	var sent io.Reader
	if body != nil {
		text, err := json.Marshal(body)
		if err != nil {
			return fmt.Errorf("lab: %w", err)
		}
		sent = bytes.NewReader(text)
	}
	request, err := http.NewRequestWithContext(ctx, method, strings.TrimSuffix(c.URL, "/")+path, sent)
	if err != nil { // the error may contain the URL's password
		return errors.New("lab: want a URL such as http://127.0.0.1:23790")
	}
	request.Header.Set("Content-Type", "application/json")
	if c.Token != "" {
		request.Header.Set("Authorization", "Bearer "+c.Token)
	}
	client := http.Client{Timeout: writeTimeout} // the server gives up by then too
	safeURL := redact.Hide(c.URL)
	response, err := client.Do(request)
	if failed, ok := errors.AsType[*url.Error](err); ok { // its text has the whole URL
		err = failed.Err
	}
	if err != nil {
		return fmt.Errorf("no lab answers at %s; start one with lab, or say where it is with --addr: %w", safeURL, err)
	}
	defer func() { _ = response.Body.Close() }()
	if response.StatusCode >= http.StatusBadRequest {
		var p errorResponse
		if json.NewDecoder(response.Body).Decode(&p) != nil || p.Error == "" {
			return fmt.Errorf("the lab at %s answers %s", safeURL, response.Status)
		}
		return errors.New(p.Error)
	}
	if err := json.NewDecoder(response.Body).Decode(into); err != nil {
		return fmt.Errorf("read the response of the lab at %s: %w", safeURL, err)
	}
	return nil
}
