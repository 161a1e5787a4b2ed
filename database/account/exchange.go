package account

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/solevip/solevip/database/dbstate"
)

const (
	answerWithin = 3 * time.Second
	askEvery     = 500 * time.Millisecond // of one member, however many logins it refuses
	mostSources  = 4                      // of one member; temporary IPv6 addresses come and go
)

// Message is what members send each other. An empty one changes nothing.
type Message struct {
	Secret
	// From is the address from which the sender connects to the receiver's server.
	From netip.Addr `json:"from,omitzero"`
	// Room says that the receiver's server has refused the sender because its connections are used up.
	// In an answer it says that room was made.
	Room bool `json:"room,omitempty"`
	// Blocked says that the receiver's server blocks the sender's host, which has refused its certificate.
	Blocked bool `json:"blocked,omitempty"`
}

// Admit takes a member's message, has the server accept what the file says then, and returns the
// answer. The member gets the password even if the server is down.
func (s *Store) Admit(node string, seen netip.Addr, m Message, accept func()) (Message, error) {
	member := s.member(node)
	if member.Node == "" {
		return Message{}, fmt.Errorf("%s is not a member of the group", node)
	}
	if m == (Message{}) || m.Room || m.Blocked {
		return s.answer(member), nil
	}
	err := s.update(func(r *record) {
		if m.replaces(r.Secret) {
			r.Secret = m.Secret
		}
		if m.From.IsValid() { // it was refused. Behind NAT only this side sees its address
			r.addSources(member, bare(seen), bare(m.From))
		}
	})
	if err != nil {
		return Message{}, err
	}
	accept()
	return s.answer(member), nil
}

func (s *Store) member(node string) (found dbstate.Peer) {
	if i := slices.IndexFunc(s.o.Members, func(p dbstate.Peer) bool { return p.Node == node }); i >= 0 {
		found = s.o.Members[i]
	}
	return found
}

func (s *Store) answer(to dbstate.Peer) Message {
	return Message{Secret: s.Secret(), From: sourceFor(to.Address)}
}

func (r *record) addSources(member dbstate.Peer, sources ...netip.Addr) {
	for _, at := range sources {
		known := r.Sources[member.Node]
		if !at.IsValid() || at == bare(member.Address.Addr()) || slices.Contains(known, at) {
			continue
		}
		if r.Sources == nil {
			r.Sources = map[string][]netip.Addr{}
		}
		r.Sources[member.Node] = append(known[max(0, len(known)+1-mostSources):], at)
	}
}

var errNoPassword = errors.New("the replication password has not reached this node yet")

// LogIn calls try with a password, which may be empty for none. While the server refuses, it tries
// the one in the file, and then asks the server's node to admit this one.
func (s *Store) LogIn(ctx context.Context, peer dbstate.Peer, password string, refused func(error) bool, try func(password string) error) error {
	err := errNoPassword
	for _, known := range slices.Compact([]string{password, s.Secret().Password}) {
		if known == "" {
			continue
		}
		if err = try(known); !refused(err) {
			return explainTLS(err)
		}
	}
	node, due := s.due(peer)
	if !due {
		return err
	}
	if unasked := s.exchange(ctx, node, Message{Secret: s.Secret(), From: sourceFor(peer.Address)}); unasked != nil {
		return fmt.Errorf("%w; %w", err, unasked)
	}
	if now := s.Secret().Password; now != "" {
		if err = try(now); !refused(err) {
			return explainTLS(err)
		}
	}
	if password != "" && password != s.Secret().Password { // that of a table, from an address that is admitted now
		return try(password)
	}
	return err
}

// due returns the member that has a server, unless it was just asked.
func (s *Store) due(peer dbstate.Peer) (node string, due bool) {
	i := slices.IndexFunc(s.o.Members, func(m dbstate.Peer) bool { return m.Address == peer.Address })
	if i < 0 || !s.Shared() {
		return "", false
	}
	node = s.o.Members[i].Node
	s.mu.Lock()
	defer s.mu.Unlock()
	if due = time.Since(s.asked[node]) >= askEvery; due {
		s.asked[node] = time.Now()
	}
	return node, due
}

// AskForRoom has the member with a server make room there for one login.
func (s *Store) AskForRoom(ctx context.Context, server netip.AddrPort) error {
	i := slices.IndexFunc(s.o.Members, func(m dbstate.Peer) bool { return m.Address == server })
	if i < 0 || !s.Shared() {
		return fmt.Errorf("no node can be asked to free a connection slot at %s", server)
	}
	answer, err := s.ask(ctx, s.o.Members[i].Node, Message{Room: true})
	if err == nil && !answer.Room {
		return fmt.Errorf("%s could not free a connection slot", s.o.Members[i].Node)
	}
	return err
}

// AskToUnblock has the member with a server lift the block of this machine.
func (s *Store) AskToUnblock(ctx context.Context, server netip.AddrPort) error {
	i := slices.IndexFunc(s.o.Members, func(m dbstate.Peer) bool { return m.Address == server })
	if i < 0 || !s.Shared() {
		return fmt.Errorf("no node can be asked to lift the block at %s", server)
	}
	_, err := s.ask(ctx, s.o.Members[i].Node, Message{Blocked: true})
	return err
}

// NoteSources records addresses from which a member has connected. It doesn't ask to be admitted at
// one that is open for another member already.
func (s *Store) NoteSources(node string, sources ...netip.Addr) error {
	if !s.Shared() {
		return nil
	}
	return s.update(func(r *record) { r.addSources(s.member(node), sources...) })
}

// Ping fails if a member's daemon doesn't answer. It succeeds where the members have no channel.
func (s *Store) Ping(ctx context.Context, node string) (err error) {
	if s.Shared() {
		_, err = s.ask(ctx, node, Message{})
	}
	return err
}

// sourceFor is the address that the kernel chooses for a connection. No packet is sent.
func sourceFor(to netip.AddrPort) netip.Addr {
	conn, err := net.DialUDP("udp", nil, net.UDPAddrFromAddrPort(to))
	if err != nil {
		return netip.Addr{}
	}
	defer conn.Close()
	return conn.LocalAddr().(*net.UDPAddr).AddrPort().Addr()
}

func (s *Store) ask(ctx context.Context, node string, m Message) (Message, error) {
	ctx, cancel := context.WithTimeout(ctx, answerWithin)
	defer cancel()
	return s.o.Exchange(ctx, node, m)
}

// exchange keeps the member's address, and its password if that is newer.
func (s *Store) exchange(ctx context.Context, node string, m Message) error {
	answer, err := s.ask(ctx, node, m)
	if err != nil {
		return err
	}
	return s.update(func(r *record) {
		if answer.replaces(r.Secret) {
			r.Secret = answer.Secret
		}
		r.addSources(s.member(node), bare(answer.From))
	})
}

// each calls a function for all other members at once, and returns the first error.
func (s *Store) each(do func(node string) error) error {
	failures := make([]error, len(s.o.Members))
	var all sync.WaitGroup
	for i, m := range s.o.Members {
		if m.Node != s.o.Self && s.Shared() {
			all.Go(func() { failures[i] = do(m.Node) })
		}
	}
	all.Wait()
	if i := slices.IndexFunc(failures, func(err error) bool { return err != nil }); i >= 0 {
		return failures[i]
	}
	return nil
}

// Obstacle says why the password can't leave its table, while some hosts replicate with it. A member
// that doesn't answer would not find it elsewhere. A further replica would be locked out.
func (s *Store) Obstacle(ctx context.Context, hosts []string) error {
	var mu sync.Mutex
	sources := s.Addresses()
	err := s.each(func(node string) error {
		answer, err := s.ask(ctx, node, Message{})
		mu.Lock()
		defer mu.Unlock()
		sources = append(sources, bare(answer.From))
		return err
	})
	if err != nil {
		return err
	}
	for _, host := range hosts {
		found, _ := net.DefaultResolver.LookupNetIP(ctx, "ip", host)
		if !slices.ContainsFunc(found, func(at netip.Addr) bool { return slices.Contains(sources, bare(at)) }) {
			return fmt.Errorf("%s replicates with that account, and is not a member; give that replica an account of its own", host)
		}
	}
	return nil
}

// Fetch asks the members for the password, if this node has none.
func (s *Store) Fetch(ctx context.Context) {
	if s.Secret().Password == "" {
		_ = s.each(func(node string) error { return s.exchange(ctx, node, Message{}) }) // the problem stays
	}
}

// Renew makes a new password. [Store.Spread] comes when this node's server accepts it.
func (s *Store) Renew(ctx context.Context) (Secret, error) {
	_ = s.each(func(node string) error { return s.exchange(ctx, node, Message{}) }) // their clocks may be ahead
	err := s.update(func(r *record) {
		r.Secret = Secret{NewPassword(), max(time.Now().UnixNano(), r.Made+1)}
	})
	return s.Secret(), err
}

// Spread sends the password to the members. One that is away gets it when it is next refused.
func (s *Store) Spread(ctx context.Context) {
	_ = s.each(func(node string) error { return s.exchange(ctx, node, Message{Secret: s.Secret()}) })
}

// NewPassword has 130 random bits, and begins with what rules for passwords ask for.
func NewPassword() string { return "Aa1-" + rand.Text() }
