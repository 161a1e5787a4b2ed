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

func (s *Service) giveSettings(w http.ResponseWriter, r *http.Request) {
	who, err := cert.PeerName(*r.TLS)
	if _, known := s.o.Peers[who]; err != nil || !known {
		http.Error(w, "only nodes of this cluster get settings", http.StatusForbidden)
		return
	}
	if s.o.Settings == nil {
		http.NotFound(w, r)
		return
	}
	settings, err := s.o.Settings(r.Context(), r.PathValue("group"))
	if err != nil {
		http.Error(w, err.Error(), http.StatusConflict)
		return
	}
	_ = json.NewEncoder(w).Encode(settings) // the peer notices an answer that breaks off
}

// GetSettings asks a node for the settings of a group's server, and decodes them into a value.
func (s *Service) GetSettings(ctx context.Context, node, group string, into any) error {
	resp, err := s.request(ctx, node, "settings", "/v1/settings/"+url.PathEscape(group))
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	if err := json.NewDecoder(io.LimitReader(resp.Body, settingsLimit)).Decode(into); err != nil {
		return fmt.Errorf("settings from %s: %w", node, err)
	}
	return nil
}
