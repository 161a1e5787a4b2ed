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

	"github.com/solevip/solevip/cert"
	"github.com/solevip/solevip/database/account"
)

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
