// Package transfer carries copies of databases, their settings, and the checksums of a comparison from
// one node to another, over the nodes' own TLS.
//
// It owns the way a copy is asked for, and who may ask: nodes of this cluster. It knows no database, and
// what a copy consists of is between the two servers; a copy that breaks off must say so itself.
package transfer

import (
	"bufio"
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"time"

	"github.com/solevip/solevip/database/account"
	"github.com/solevip/solevip/database/clients"
	"github.com/solevip/solevip/database/verify"
	"github.com/solevip/solevip/internal/cert"
	"github.com/solevip/solevip/internal/network/limit"
)

// Options are what a node needs to give and to get copies.
type Options struct {
	Self string
	// Peers are where each of the other nodes gives copies.
	Peers map[string]netip.AddrPort
	// TLS proves who asks and who answers. Without it nobody gets a copy: it has everybody's data.
	TLS *cert.TLS
	// Send writes a copy of a group's data.
	Send func(ctx context.Context, group string, to io.Writer) error
	// Settings returns the settings of a group's server, which are sent as JSON. It may be nil.
	Settings func(ctx context.Context, group string) (any, error)
	// Contents returns the list of its databases likewise. It may be nil.
	Contents func(ctx context.Context, group string) (any, error)
	// Logins returns likewise what its clients rely on to log in. It may be nil.
	Logins func(ctx context.Context, group string) (any, error)
	// Keys returns likewise its generated certificate and keys, for the node that asks. It may be nil.
	Keys func(ctx context.Context, group, node string) (any, error)
	// Origin returns likewise what a backup must fit. It may be nil.
	Origin func(ctx context.Context, group string) (any, error)
	// Clients returns the primary's list of clients, and refuses like Source. It may be nil.
	Clients func(ctx context.Context, group, node string, r clients.Request) (clients.List, error)
	// Admit answers a node's message about a group's replication account. It may be nil.
	Admit func(ctx context.Context, group, node string, seen netip.Addr, m account.Message) (account.Message, error)
	// Source returns the reader of a group's server for the node that asks. It must refuse a node that
	// is no member of that group. It may be nil.
	Source func(group, node string) (verify.Source, error)
	// Verify compares this node's replica with the primary for the node that asks, and refuses like
	// Source. It may be nil.
	Verify func(ctx context.Context, group, node string, r verify.Request, progress Progress) (verify.Result, error)
	// Protocols serve the connections that select their ALPN name. They must authenticate the caller.
	Protocols map[string]func(context.Context, *tls.Conn)
	Log       *slog.Logger
}

// Service gives and gets copies.
type Service struct {
	o      Options
	server *http.Server
	pools  map[string]*http.Transport // by peer, for the many small requests of a comparison
}

// New is a service that gives nothing yet.
func New(o Options) *Service {
	if o.Log == nil {
		o.Log = slog.New(slog.DiscardHandler)
	}
	s := &Service{o: o, pools: newPools(o)}
	mux := http.NewServeMux()
	mux.HandleFunc("GET /v1/copy/{group}", s.give)
	mux.HandleFunc("POST /v1/account/{group}", s.admit)
	mux.HandleFunc("GET /v1/settings/{group}", s.answer("settings", o.Settings))
	mux.HandleFunc("GET /v1/contents/{group}", s.answer("contents", o.Contents))
	mux.HandleFunc("GET /v1/logins/{group}", s.answer("logins", o.Logins))
	mux.HandleFunc("GET /v1/keys/{group}", s.giveKeys)
	mux.HandleFunc("GET /v1/origin/{group}", s.answer("origin", o.Origin))
	mux.HandleFunc("POST /v1/clients/{group}", s.giveClients)
	s.routeSource(mux)
	mux.HandleFunc("POST /v1/verify/{group}", s.serveVerify)
	// What is wrong with a connection is told to whoever asked, and a stranger's attempt is no news.
	s.server = &http.Server{Handler: mux, ReadHeaderTimeout: 10 * time.Second, ErrorLog: slog.NewLogLogger(slog.DiscardHandler, slog.LevelError)}
	s.server.IdleTimeout = 2 * idleTime // the client closes first, so it never sends on a closed connection
	limit.Handshakes(s.server)
	return s
}

// Serve gives copies on a listener until the service is closed.
func (s *Service) Serve(ln net.Listener) error {
	s.server.TLSConfig = s.o.TLS.Server.Clone()
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	s.server.TLSNextProto = map[string]func(*http.Server, *tls.Conn, http.Handler){}
	for name, serve := range s.o.Protocols {
		s.server.TLSConfig.NextProtos = append(s.server.TLSConfig.NextProtos, name)
		s.server.TLSNextProto[name] = func(_ *http.Server, c *tls.Conn, _ http.Handler) {
			s.server.ConnState(c, http.StateActive) // it no longer counts as a handshake
			serve(ctx, c)
		}
	}
	err := s.server.ServeTLS(ln, "", "")
	if errors.Is(err, http.ErrServerClosed) {
		return nil
	}
	return err
}

// Close ends what is under way.
func (s *Service) Close() error {
	for _, pool := range s.pools {
		pool.CloseIdleConnections()
	}
	return s.server.Close()
}

// errorTrailer says why a copy broke off, after what was sent of it.
const errorTrailer = "Solevip-Error"

func (s *Service) give(w http.ResponseWriter, r *http.Request) {
	group := r.PathValue("group")
	who, err := cert.PeerName(*r.TLS)
	if _, known := s.o.Peers[who]; err != nil || !known {
		http.Error(w, "only nodes of this cluster get base backups", http.StatusForbidden)
		return
	}
	w.Header().Set("Trailer", errorTrailer)
	log := s.o.Log.With("group", group, "to", who)
	log.Info("sending a base backup")
	out := &counted{to: w, buffer: bufio.NewWriterSize(w, bufferLength)}
	if err = s.o.Send(r.Context(), group, out); out.n > 0 {
		err = cmp.Or(err, out.buffer.Flush())
	}
	switch {
	case err == nil:
		log.Info("base backup sent", "bytes", out.n)
		return
	case out.n == 0:
		http.Error(w, err.Error(), http.StatusConflict)
	}
	w.Header().Set(errorTrailer, fmt.Sprintf("%.300q", err.Error()))
	log.Warn("sending the base backup failed", "error", err)
}

// headerLength is how many bytes are sent at once. The receiver checks a copy's header while the
// server still prepares the rest.
const headerLength = 4096

// bufferLength is how much is collected after that. Each small write would get a TLS record and a
// system call of its own.
const bufferLength = 256 << 10

// counted counts what is written.
type counted struct {
	to     http.ResponseWriter
	buffer *bufio.Writer // for to
	n      int64
}

func (c *counted) Write(b []byte) (int, error) {
	n, err := c.buffer.Write(b)
	if err == nil && c.n < headerLength {
		err = c.Flush()
	}
	c.n += int64(n)
	return n, err
}

// Flush sends what was written.
func (c *counted) Flush() error {
	return cmp.Or(c.buffer.Flush(), http.NewResponseController(c.to).Flush())
}

// Get asks a node for a copy of a group's data. Whoever reads it closes it.
func (s *Service) Get(ctx context.Context, node, group string) (io.ReadCloser, error) {
	resp, err := s.send(ctx, node, "base backup", http.MethodGet, "/v1/copy/"+url.PathEscape(group), nil)
	if err != nil {
		return nil, err
	}
	return &body{resp, node}, nil
}

// body is a copy on its way.
type body struct {
	resp *http.Response
	from string
}

func (b *body) Read(p []byte) (int, error) {
	n, err := b.resp.Body.Read(p)
	if why := b.resp.Trailer.Get(errorTrailer); err == io.EOF && why != "" {
		return n, fmt.Errorf("base backup from %s: %s", b.from, why)
	}
	return n, err
}

func (b *body) Close() error { return b.resp.Body.Close() }
