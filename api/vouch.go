package api

import (
	"context"
	"net/http"
)

// Voucher is a [Node] whose copy of a database can be trusted on an operator's word.
type Voucher interface {
	Vouch(ctx context.Context, r VouchRequest) error
}

// VouchRequest is an operator's word that the node's replica has the same data as the writer.
type VouchRequest struct {
	Group    string `json:"group"`
	Operator string `json:"operator"`
}

func vouchRoutes(mux *http.ServeMux, n Voucher) {
	mux.HandleFunc("POST /v1/database/vouch", func(w http.ResponseWriter, r *http.Request) {
		req, err := body[VouchRequest](w, r)
		if err == nil {
			err = n.Vouch(r.Context(), req)
		}
		answer(w, struct{}{}, err)
	})
}

// Vouch has the ledger trust the node's copy of a group's data as it is.
func (c *Client) Vouch(ctx context.Context, r VouchRequest) error {
	_, err := ask[struct{}](ctx, c, "/v1/database/vouch", r)
	return err
}
