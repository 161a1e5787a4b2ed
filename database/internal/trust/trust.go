// Package trust decides which certificate another member's MariaDB or MySQL server must show. Each
// node reports its own server's over the members' authenticated channel, and the others pin it in a
// file beside their data. A node is asked again when its server shows another one, so an operator
// may change a certificate at any time. Nothing that is seen on a database connection weakens a pin.
//
// The package runs no statement, and knows neither server's dialect.
package trust

import (
	"bytes"
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/solevip/solevip/database/account"
	"github.com/solevip/solevip/database/dbstate"
	"github.com/solevip/solevip/database/internal/confine"
	"github.com/solevip/solevip/database/logincheck"
)

const (
	answerWithin, briefAnswer = 3 * time.Second, 250 * time.Millisecond
	// A node is asked regularly, so that a replaced key loses its trust. That happens sooner while
	// its server has no lasting certificate.
	askEvery, askPlainEvery = time.Minute, 5 * time.Second
	// plainFor is how long a node's answer allows logins without TLS.
	plainFor = 3 * askPlainEvery
)

// ErrUntrusted says that a server is not known to be the member's, so it got no login.
var ErrUntrusted = errors.New("the server doesn't show the certificate that its node reports")

// Peers are the other members' servers.
type Peers struct {
	o        account.Options
	accounts *account.Store
	beside   confine.Tree
	path     string
	log      *slog.Logger

	saving sync.Mutex // no login waits for the disk
	silent sync.Map   // the nodes that have failed to answer

	mu       sync.Mutex
	pins     map[string]pin // by node; nil until the file is read
	asked    map[string]time.Time
	answered map[string]time.Time
	failed   map[string]bool // this machine's handshakes with that server may have failed
}

// Open returns the pins of a data directory's server. The options may be nil.
func Open(o *account.Options, accounts *account.Store, data string, log *slog.Logger) *Peers {
	p := &Peers{
		accounts: accounts, beside: confine.To(data).Beside(), path: accounts.Path() + ".pins", log: log,
		asked: map[string]time.Time{}, answered: map[string]time.Time{}, failed: map[string]bool{},
	}
	if o != nil {
		p.o = *o
	}
	return p
}

// Wanted reports whether solevip must protect replication by its own means.
func (p *Peers) Wanted() bool { return p.o.TLS.Mode == account.Automatic && len(p.o.Members) > 1 }

// Active reports whether it can, because the members have a channel.
func (p *Peers) Active() bool { return p.Wanted() && p.o.Logins != nil }

// Addresses returns those that belong into a certificate for this node's server, and its own.
func (p *Peers) Addresses() (all []netip.Addr, own netip.Addr) {
	for _, m := range p.o.Members {
		at := m.Address.Addr().Unmap().WithZone("")
		if all = append(all, at); m.Node == p.o.Self {
			own = at
		}
	}
	return append(all, p.o.VIPs...), own
}

// NodeAt returns the member that has a server, or "".
func (p *Peers) NodeAt(server netip.AddrPort) string {
	if i := slices.IndexFunc(p.o.Members, func(m dbstate.Peer) bool { return m.Address == server }); i >= 0 {
		return p.o.Members[i].Node
	}
	return ""
}

func (p *Peers) others() (nodes []string) {
	for _, m := range p.o.Members {
		if m.Node != p.o.Self {
			nodes = append(nodes, m.Node)
		}
	}
	return nodes
}

func (p *Peers) pinned(node string) (pin, bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	found, known := p.loadLocked()[node]
	return found, known
}

func (p *Peers) loadLocked() map[string]pin {
	if p.pins == nil {
		text, _ := p.beside.ReadFile(p.path)
		if json.Unmarshal(text, &p.pins) != nil || p.pins == nil { // the members are asked again
			p.pins = map[string]pin{}
		}
	}
	return p.pins
}

// ask pins what a node reports now.
func (p *Peers) ask(ctx context.Context, node string) (pin, error) {
	if node == "" {
		return pin{}, errors.New("no member has that address")
	}
	ctx, cancel := context.WithTimeout(ctx, answerWithin)
	defer cancel()
	facts, err := p.o.Logins(ctx, node)
	old, known := p.pinned(node)
	if err == nil && facts.HandshakeError != "" {
		if facts.Chain = facts.Cert.Certificates; old.Leaf != nil || facts.Chain == nil { // a full server's file
			err = errors.New(facts.HandshakeError)
		}
	}
	if err != nil {
		p.silent.Store(node, true)
		return pin{}, fmt.Errorf("ask %s for its server's certificate: %w", node, err)
	}
	return p.note(node, old, known, facts), nil
}

func (p *Peers) note(node string, old pin, known bool, facts logincheck.Facts) pin {
	now := pinOf(facts)
	same := bytes.Equal(old.Leaf, now.Leaf)
	if same && old.CA != "" && (now.CA == "" || !now.Until.After(old.Until)) {
		now = old // a cross-signed CA differs each time, and the server's files may have changed already
	}
	p.mu.Lock()
	p.pins[node], p.answered[node] = now, time.Now()
	p.failed[node] = p.failed[node] || known && !same
	p.mu.Unlock()
	if !known || !same || old.CA != now.CA {
		p.save()
	}
	return now
}

func (p *Peers) save() {
	p.saving.Lock()
	defer p.saving.Unlock()
	p.mu.Lock()
	text, _ := json.Marshal(p.pins)
	p.mu.Unlock()
	if err := p.beside.WriteFile(p.path, text); err != nil {
		p.log.Warn("could not save a member's certificate; it is fetched again after a restart", "err", err)
	}
}

// Refresh asks the nodes that are due. It runs each request with start, and returns at once.
func (p *Peers) Refresh(ctx context.Context, start func(func())) {
	for _, node := range p.others() {
		if !p.takeTurn(node) {
			continue
		}
		start(func() {
			if _, err := p.ask(ctx, node); err != nil {
				p.log.Debug("a member's certificate was not fetched", "err", err)
			}
		})
	}
}

// takeTurn reports whether a node is due, and records that it is asked now.
func (p *Peers) takeTurn(node string) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	every := askPlainEvery
	if last := p.loadLocked()[node]; last.Leaf != nil && !last.Ephemeral {
		every = askEvery
	}
	due := time.Since(p.asked[node]) >= every
	if due {
		p.asked[node] = time.Now()
	}
	return due
}

// mayLackTLS reports whether a server gets a login without having proved itself. Its node must just
// have said that it has no TLS. A cluster from release 0.5.0 also keeps working while that node
// doesn't answer, but never again once a certificate was pinned.
func (p *Peers) mayLackTLS(node string) bool {
	inherited := p.accounts.Inherited()
	p.mu.Lock()
	defer p.mu.Unlock()
	if last, known := p.loadLocked()[node]; known {
		return last.Leaf == nil && (inherited || time.Since(p.answered[node]) < plainFor)
	}
	for _, other := range p.pins {
		if other.Leaf != nil {
			return false
		}
	}
	return inherited
}

// Secure makes a client's configuration accept only a member's certificate, and reports whether the
// login may do without TLS. The check precedes the login, so another server learns nothing.
func (p *Peers) Secure(ctx context.Context, c *tls.Config, server netip.AddrPort) (mayLackTLS bool) {
	node := p.NodeAt(server)
	c.VerifyConnection = func(state tls.ConnectionState) error {
		err := p.verify(ctx, node, state.PeerCertificates[0].Raw)
		if err != nil {
			p.noteFailure(server)
		}
		return err
	}
	return p.mayLackTLS(node)
}

// verify asks the node during the handshake, because a server blocks a host after too many that fail.
func (p *Peers) verify(ctx context.Context, node string, leaf []byte) error {
	isPinned := func(node string) bool {
		last, _ := p.pinned(node)
		return bytes.Equal(last.Leaf, leaf)
	}
	if isPinned(node) || node == "" && slices.ContainsFunc(p.others(), isPinned) {
		return nil
	}
	if p.mayLackTLS(node) { // a firewall may drop the request, and the login goes on without an answer
		var cancel func()
		ctx, cancel = context.WithTimeout(ctx, briefAnswer)
		defer cancel()
	}
	now, err := p.ask(ctx, node)
	switch {
	case err == nil && bytes.Equal(now.Leaf, leaf), err != nil && p.mayLackTLS(node):
		return nil
	case err != nil:
		return fmt.Errorf("%w; %w", ErrUntrusted, err)
	}
	return fmt.Errorf("%w; another machine may have its address", ErrUntrusted)
}

// ConfirmNoTLS fails unless the node of a server that offers no TLS says the same.
func (p *Peers) ConfirmNoTLS(ctx context.Context, server netip.AddrPort) error {
	p.noteFailure(server)
	switch now, err := p.ask(ctx, p.NodeAt(server)); {
	case err != nil:
		return fmt.Errorf("%w, because it offers no TLS; %w", ErrUntrusted, err)
	case now.Leaf != nil:
		return fmt.Errorf("%w, because it offers no TLS; another machine may have its address", ErrUntrusted)
	}
	return nil
}

// NoteRefusal takes a replica's failed handshake with its source, and asks that one's node at once.
func (p *Peers) NoteRefusal(ctx context.Context, source netip.AddrPort) {
	if p.Active() {
		p.noteFailure(source)
		_, _ = p.ask(ctx, p.NodeAt(source)) // without an answer the pin stays
	}
}

func (p *Peers) noteFailure(server netip.AddrPort) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.failed[p.NodeAt(server)] = true
}

// NoteLogin records a successful login, which makes the server forget this machine's failures.
func (p *Peers) NoteLogin(server netip.AddrPort) {
	p.mu.Lock()
	defer p.mu.Unlock()
	delete(p.failed, p.NodeAt(server))
}

// HasFailed reports whether a changed certificate may be why a server blocks this machine.
func (p *Peers) HasFailed(ctx context.Context, server netip.AddrPort) bool {
	node := p.NodeAt(server)
	_, _ = p.ask(ctx, node) // it notes a change, and without an answer nothing can be done anyway
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.failed[node]
}

// WasSilent reports whether a request to a node has ever failed in this process.
func (p *Peers) WasSilent(node string) bool {
	_, was := p.silent.Load(node)
	return was
}

// AllOfferTLS reports whether an account that requires TLS can be copied to every member. A node of
// release 0.5.0 would not lift that requirement for a server without TLS.
func (p *Peers) AllOfferTLS() bool {
	lacks := func(node string) bool {
		last, _ := p.pinned(node)
		return last.Leaf == nil
	}
	return !p.accounts.Inherited() || !slices.ContainsFunc(p.others(), lacks)
}

// Receiver returns how a replica checks a source, unless that one's node has never answered.
func (p *Peers) Receiver(source netip.AddrPort) (r Receiver, known bool) {
	if !p.Active() {
		return r, false
	}
	last, known := p.pinned(p.NodeAt(source))
	return last.receiver(source.Addr(), time.Now()), known
}
