package transfer

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/url"

	"github.com/solevip/solevip/cert"
)

// settingsLimit bounds the answer of a peer, in bytes.
const settingsLimit = 4 << 20

// answer gives peers what a source says about a group's server.
func (s *Service) answer(what string, source func(context.Context, string) (any, error)) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		who, err := cert.PeerName(*r.TLS)
		if _, known := s.o.Peers[who]; err != nil || !known {
			http.Error(w, "only nodes of this cluster get "+what, http.StatusForbidden)
			return
		}
		if source == nil {
			http.NotFound(w, r)
			return
		}
		found, err := source(r.Context(), r.PathValue("group"))
		if err != nil {
			http.Error(w, err.Error(), http.StatusConflict)
			return
		}
		_ = json.NewEncoder(w).Encode(found) // the peer notices an answer that breaks off
	}
}

// GetSettings asks a node for the settings of a group's server, and decodes them into a value.
func (s *Service) GetSettings(ctx context.Context, node, group string, into any) error {
	return s.ask(ctx, node, "settings", group, into)
}

// GetContents asks a node for the list of a group's databases, and decodes it into a value.
func (s *Service) GetContents(ctx context.Context, node, group string, into any) error {
	return s.ask(ctx, node, "contents", group, into)
}

// GetOrigin asks the writer what a backup of a group's data must fit, and decodes that into a value.
func (s *Service) GetOrigin(ctx context.Context, node, group string, into any) error {
	return s.ask(ctx, node, "origin", group, into)
}

func (s *Service) ask(ctx context.Context, node, what, group string, into any) error {
	resp, err := s.request(ctx, node, what, "/v1/"+what+"/"+url.PathEscape(group))
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	if err := json.NewDecoder(io.LimitReader(resp.Body, settingsLimit)).Decode(into); err != nil {
		return fmt.Errorf("%s from %s: %w", what, node, err)
	}
	return nil
}
