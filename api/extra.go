package api

import (
	"context"
	"net/http"
)

// ExtraNode is a [Node] that shows the rows and statements which its status leaves out. Only the
// control socket passes that request on: see [ReadOnly].
type ExtraNode interface {
	Extra(ctx context.Context, r ExtraRequest) (ExtraAnswer, error)
}

// ExtraRequest asks for them.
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

const extraPath = "/v1/database/extra"

func extraRoute(mux *http.ServeMux, n ExtraNode) {
	mux.HandleFunc("POST "+extraPath, func(w http.ResponseWriter, r *http.Request) {
		req, err := body[ExtraRequest](w, r)
		if err != nil {
			answer(w, nil, err)
			return
		}
		a, err := n.Extra(r.Context(), req)
		answer(w, a, err)
	})
}

// Extra asks for the rows and statements that the status leaves out. An older daemon has them in its
// status, so its answer is empty.
func (c *Client) Extra(ctx context.Context, r ExtraRequest) (ExtraAnswer, error) {
	ctx, cancel := c.attended(ctx)
	defer cancel()
	resp, err := c.do(ctx, http.MethodPost, extraPath, r)
	if err != nil {
		return ExtraAnswer{}, err
	}
	if resp.StatusCode == http.StatusNotFound {
		return ExtraAnswer{}, resp.Body.Close()
	}
	return decode[ExtraAnswer](c, resp)
}
