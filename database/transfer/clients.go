package transfer

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/url"

	"github.com/solevip/solevip/database/clients"
	"github.com/solevip/solevip/internal/cert"
)

// giveClients tells the source who asks, because only the members of one group get its clients.
func (s *Service) giveClients(w http.ResponseWriter, r *http.Request) {
	if s.o.Clients == nil {
		http.NotFound(w, r)
		return
	}
	who, _ := cert.PeerName(*r.TLS) // answer refuses a caller without a name
	s.answer("the list of clients", func(ctx context.Context, group string) (any, error) {
		var request clients.Request
		// Only after the body's end does package http notice a peer that hangs up.
		text, err := io.ReadAll(io.LimitReader(r.Body, settingsLimit))
		if err != nil || json.Unmarshal(text, &request) != nil {
			return nil, fmt.Errorf("the request of %s is malformed", who)
		}
		return s.o.Clients(ctx, group, who, request)
	})(w, r)
}

// GetClients asks a group's primary for the list of its clients. The answer may wait for news.
func (s *Service) GetClients(ctx context.Context, node, group string, r clients.Request) (l clients.List, err error) {
	const what = "list of clients"
	text, err := json.Marshal(r)
	if err != nil {
		return l, err
	}
	resp, err := s.post(ctx, node, what, "/v1/clients/"+url.PathEscape(group), text)
	if err != nil {
		return l, err
	}
	defer resp.Body.Close()
	if text, err = io.ReadAll(io.LimitReader(resp.Body, settingsLimit)); err == nil {
		err = json.Unmarshal(text, &l)
	}
	if err != nil {
		return clients.List{}, fmt.Errorf("%s from %s: %w", what, node, err)
	}
	return l, nil
}
