package clientlist

import (
	"context"
	"errors"
	"net"
	"net/netip"
	"time"

	"github.com/solevip/solevip/arbiter/wire"
)

const (
	perMessage = 2048 // entries of each kind
	maxMessage = 2 << 20
	// exchangeTime limits a dial, and the wait for a reply.
	exchangeTime = 3 * time.Second
	// These are the pauses after a failure, and after a member has said that it keeps no lists.
	retryPause, unsupportedPause = time.Second / 2, 2 * time.Second
)

// message goes from a node to a member that may take over. Each gets one reply.
type message struct {
	Opened  []Connection `json:"opened,omitempty"`
	Closed  []Connection `json:"closed,omitempty"`
	Waiting []Connection `json:"waiting,omitempty"`
	// Claims are VIPs that the sender has taken over. The receiver hands over their connections.
	Claims []netip.Addr `json:"claims,omitempty"`
}

type reply struct {
	Claimed []Connection `json:"claimed,omitempty"` // there may be more if it is full
}

// sender keeps one member's copy up to date. Keeper.mu protects its lists.
type sender struct {
	k    *Keeper
	node string
	wake chan struct{}
	conn net.Conn // nil between sessions; only run uses it

	changes    map[Connection]bool // not sent yet; nil between sessions, because each begins with the whole list
	waiting    attempts
	unanswered time.Time // since when the member has owed a reply; zero if it owes none
	claims     map[netip.Addr]bool
}

func newSender(k *Keeper, node string) *sender {
	return &sender{k: k, node: node, wake: make(chan struct{}, 1), claims: map[netip.Addr]bool{}}
}

func (s *sender) noteChange(c Connection) {
	if s.changes != nil {
		s.changes[c] = true
		signal(s.wake)
	}
}

func (s *sender) run(ctx context.Context) {
	defer s.hangUp()
	for ctx.Err() == nil {
		select {
		case <-ctx.Done():
			return
		case <-s.wake:
		}
		dialled := s.conn == nil
		s.noteUnanswered(true)
		err := s.exchange(ctx)
		s.noteUnanswered(err != nil && !errors.Is(err, ErrUnsupported))
		if err != nil {
			s.hangUp()
			s.k.o.Log.Debug("the list of connections was not sent", "member", s.node, "error", err)
		}
		switch {
		case errors.Is(err, ErrUnsupported):
			wire.Pause(ctx, nil, unsupportedPause)
		case err != nil && dialled: // an old session may only have outlived the member's daemon
			wire.Pause(ctx, nil, retryPause)
		}
		if s.hasNews() {
			signal(s.wake)
		}
	}
}

func (s *sender) noteUnanswered(is bool) {
	s.k.mu.Lock()
	defer s.k.mu.Unlock()
	if !is {
		s.unanswered = time.Time{}
	} else if s.unanswered.IsZero() {
		s.unanswered = time.Now()
	}
}

// reaches reports whether the member answers in good time.
func (s *sender) reaches() bool {
	return s.unanswered.IsZero() || time.Since(s.unanswered) < retryPause
}

func (s *sender) hangUp() {
	if s.conn != nil {
		s.conn.Close()
	}
	s.k.mu.Lock()
	defer s.k.mu.Unlock()
	s.conn, s.changes = nil, nil
}

func (s *sender) hasNews() bool {
	s.k.mu.Lock()
	defer s.k.mu.Unlock()
	s.dropOutdated()
	return len(s.changes)+len(s.waiting)+len(s.claims) > 0 || s.changes == nil && len(s.k.own.entries) > 0
}

// dropOutdated matters for claims: a late one would take the list of a later holder.
func (s *sender) dropOutdated() {
	s.waiting.expire(time.Now(), attemptTime)
	for vip := range s.claims {
		if !s.k.o.Kernel.Serves(vip) {
			delete(s.claims, vip)
		}
	}
}

// exchange sends one message, and handles its reply.
func (s *sender) exchange(ctx context.Context) (err error) {
	ctx, cancel := context.WithTimeout(ctx, exchangeTime)
	defer cancel()
	if s.conn == nil {
		if s.conn, err = s.k.o.Link.Dial(ctx, s.node); err != nil {
			return err
		}
	}
	conn := s.conn
	defer context.AfterFunc(ctx, func() { conn.Close() })()
	m := s.next()
	if err := wire.Write(conn, m, maxMessage); err != nil {
		return err
	}
	var r reply
	if err := wire.Read(conn, &r, maxMessage); err != nil {
		return err
	}
	s.answered(m, r)
	return nil
}

func (s *sender) next() (m message) {
	s.k.mu.Lock()
	defer s.k.mu.Unlock()
	s.dropOutdated()
	for vip := range s.claims {
		if len(m.Claims) < perMessage {
			m.Claims = append(m.Claims, vip)
		}
	}
	for _, w := range s.waiting[:min(len(s.waiting), perMessage)] {
		m.Waiting = append(m.Waiting, w.Connection)
	}
	if s.changes == nil {
		s.changes = map[Connection]bool{}
		for c := range s.k.own.entries {
			s.changes[c] = true
		}
	}
	for c := range s.changes {
		switch {
		case len(m.Claims) > 0 || len(m.Opened)+len(m.Closed) == perMessage: // changes would replace the claimed copy
			return m
		case s.k.own.entries[c] != nil:
			m.Opened = append(m.Opened, c)
		default:
			m.Closed = append(m.Closed, c)
		}
		delete(s.changes, c)
	}
	return m
}

func (s *sender) answered(m message, r reply) {
	s.k.mu.Lock()
	defer s.k.mu.Unlock()
	for _, c := range m.Opened {
		if e := s.k.own.entries[c]; e != nil {
			e.reported = true
		}
	}
	for _, c := range m.Waiting {
		if len(s.waiting) > 0 && s.waiting[0].Connection == c { // it may have expired meanwhile
			s.waiting = s.waiting[1:]
		}
	}
	if len(r.Claimed) < perMessage {
		for _, vip := range m.Claims {
			delete(s.claims, vip)
		}
	}
	s.k.adopt(s.k.protected(r.Claimed))
}
