package api

import (
	"context"
	"net/http"
)

// StandbyNode is a [Node] that can take nodes out of service.
type StandbyNode interface {
	// Standby takes a node out of service, or back into it.
	Standby(ctx context.Context, r StandbyRequest) error
}

// StandbyRequest takes a node out of service: it hands over what it holds, and takes nothing until it is
// online again.
type StandbyRequest struct {
	Node     string `json:"node"`
	On       bool   `json:"on"`
	Operator string `json:"operator"`
	Reason   string `json:"reason,omitempty"`
	// Force moves a group even if the next holder's rehearsal of a takeover has failed, or if that
	// loses replication slots.
	Force bool `json:"force,omitempty"`
}

func standbyRoute(mux *http.ServeMux, n StandbyNode) {
	mux.HandleFunc("POST /v1/standby", func(w http.ResponseWriter, r *http.Request) {
		req, err := body[StandbyRequest](w, r)
		if err == nil {
			err = n.Standby(r.Context(), req)
		}
		answer(w, struct{}{}, err)
	})
}

// Standby takes a node out of service, or back into it.
func (c *Client) Standby(ctx context.Context, r StandbyRequest) error {
	_, err := ask[struct{}](ctx, c, "/v1/standby", r)
	return err
}
