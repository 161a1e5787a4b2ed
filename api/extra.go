package api

import (
	"context"
	"errors"
)

// ExtraRequest asks for the rows and statements that the status leaves out.
type ExtraRequest struct {
	Group string `json:"group"`
}

// ExtraAnswer holds the contents of tables. It must not be logged or passed on.
type ExtraAnswer struct {
	// Extra is [DatabaseServer.Extra] with the first rows or statements of those transactions.
	Extra string `json:"extra,omitempty"`
	// Messages are those of the server and its programs, each after what the status says in its place.
	Messages []string `json:"messages,omitempty"`
}

// Extra asks for the rows and statements that the status leaves out. An older daemon has them in its
// status, so its answer is empty.
func (c *Client) Extra(ctx context.Context, r ExtraRequest) (ExtraAnswer, error) {
	a, err := askOptional[ExtraAnswer](ctx, c, extraRoute.path, r)
	if errors.Is(err, errors.ErrUnsupported) {
		return a, nil
	}
	return a, err
}
