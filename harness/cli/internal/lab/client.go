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
	// Token is the session's access token, or "" if it has none.
	Token string
}

// Fault injects a fault, and blocks until it has taken effect. It returns an error if the expression is invalid, or the fault cannot be
// injected now.
func (c Client) Fault(ctx context.Context, expression string) (ActiveFault, error) {
	var injected ActiveFault
	err := c.call(ctx, http.MethodPost, "/api/fault", faultRequest{Fault: expression}, &injected)
	return injected, err
}

// Heal heals one fault, or all. It blocks until they are healed, and returns the faults that it healed.
func (c Client) Heal(ctx context.Context, which Heal) ([]ActiveFault, error) {
	var healed healResponse
	err := c.call(ctx, http.MethodPost, "/api/heal", which, &healed)
	return healed.Healed, err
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
	// Do not return err, because it may contain a password from the URL.
	if err != nil {
		return errors.New("lab: want a URL such as http://127.0.0.1:23790")
	}
	request.Header.Set("Content-Type", "application/json")
	if c.Token != "" {
		request.Header.Set("Authorization", "Bearer "+c.Token)
	}
	client := http.Client{Timeout: writeTimeout} // the server stops writing its response after this time
	safeURL := redact.Hide(c.URL)
	response, err := client.Do(request)
	// Unwrap the url.Error, whose text contains the unredacted URL.
	if failed, ok := errors.AsType[*url.Error](err); ok {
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
