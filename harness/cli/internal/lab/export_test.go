package lab

import (
	"context"
	"net/http"
)

// State returns the session's current state.
func (c Client) State(ctx context.Context) (State, error) {
	var s State
	err := c.call(ctx, http.MethodGet, "/api/state", nil, &s)
	return s, err
}
