package transfer

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/netip"
	"net/url"

	"github.com/solevip/solevip/database/account"
	"github.com/solevip/solevip/internal/cert"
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

// GetLogins asks a node what the clients of a group's server rely on, and decodes that into a value.
func (s *Service) GetLogins(ctx context.Context, node, group string, into any) error {
	return s.ask(ctx, node, "logins", group, into)
}

// GetOrigin asks the writer what a backup of a group's data must fit, and decodes that into a value.
func (s *Service) GetOrigin(ctx context.Context, node, group string, into any) error {
	return s.ask(ctx, node, "origin", group, into)
}

// GetKeys asks a node for the generated certificate and keys of a group's server, and decodes them
// into a value.
func (s *Service) GetKeys(ctx context.Context, node, group string, into any) error {
	return s.ask(ctx, node, "keys", group, into)
}

// giveKeys tells the source who asks, because only the members of one group get its keys.
func (s *Service) giveKeys(w http.ResponseWriter, r *http.Request) {
	if s.o.Keys == nil {
		http.NotFound(w, r)
		return
	}
	who, _ := cert.PeerName(*r.TLS) // answer refuses a caller without a name
	s.answer("keys", func(ctx context.Context, group string) (any, error) { return s.o.Keys(ctx, group, who) })(w, r)
}

func (s *Service) ask(ctx context.Context, node, what, group string, into any) error {
	resp, err := s.send(ctx, node, what, http.MethodGet, "/v1/"+what+"/"+url.PathEscape(group), nil)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	if err := json.NewDecoder(io.LimitReader(resp.Body, settingsLimit)).Decode(into); err != nil {
		return fmt.Errorf("%s from %s: %w", what, node, err)
	}
	return nil
}

// messageLimit bounds a message about the account, in bytes.
const messageLimit = 4 << 10

func (s *Service) admit(w http.ResponseWriter, r *http.Request) {
	who, err := cert.PeerName(*r.TLS)
	if _, known := s.o.Peers[who]; err != nil || !known {
		http.Error(w, "only nodes of this cluster get the replication password", http.StatusForbidden)
		return
	}
	if s.o.Admit == nil {
		http.NotFound(w, r)
		return
	}
	var m account.Message
	if json.NewDecoder(io.LimitReader(r.Body, messageLimit)).Decode(&m) != nil {
		http.Error(w, "the message is malformed", http.StatusBadRequest)
		return
	}
	seen, _ := netip.ParseAddrPort(r.RemoteAddr)
	if m, err = s.o.Admit(r.Context(), r.PathValue("group"), who, seen.Addr(), m); err != nil {
		http.Error(w, err.Error(), http.StatusConflict)
		return
	}
	_ = json.NewEncoder(w).Encode(m) // the peer notices an answer that breaks off
}

// Exchange sends a node a message about a group's replication account, and returns its answer.
func (s *Service) Exchange(ctx context.Context, node, group string, m account.Message) (answer account.Message, err error) {
	const what = "replication password"
	text, err := json.Marshal(m)
	if err != nil {
		return answer, err
	}
	resp, err := s.send(ctx, node, what, http.MethodPost, "/v1/account/"+url.PathEscape(group), bytes.NewReader(text))
	if err != nil {
		return answer, err
	}
	defer resp.Body.Close()
	if json.NewDecoder(io.LimitReader(resp.Body, messageLimit)).Decode(&answer) != nil {
		return answer, fmt.Errorf("%s from %s: the answer is malformed", what, node)
	}
	return answer, nil
}
