package wire

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/solevip/solevip/arbiter"
)

// LinkOptions are what a link needs of its owner.
type LinkOptions struct {
	Peer string // for people
	// Dial opens a connection on which both sides are proved and greeted.
	Dial func(ctx context.Context) (net.Conn, error)
	// Go runs a goroutine that the owner waits for; false says that the owner is closing. Whoever
	// closes the connections ends it.
	Go func(func()) bool
	// Quiet says how long a connection that owes an answer may be silent.
	Quiet func() time.Duration
	// MaxRequest is the longest request that the peer reads; 0 means [MaxRequest].
	MaxRequest int
}

// Link is the way to ask one peer. It keeps one connection, dialled when there's something to ask,
// and any number of requests may be under way on it.
type Link struct {
	o    LinkOptions
	peer string
	turn Turn // to dial

	mu  sync.Mutex
	now *session
}

// NewLink is a link that has not dialled yet.
func NewLink(o LinkOptions) *Link {
	return &Link{o: o, peer: o.Peer, turn: NewTurn()}
}

// Heard is when the last reply came, also one that nobody waited for, and the strain that it named.
func (l *Link) Heard() (time.Time, Strain) {
	l.mu.Lock()
	s := l.now
	l.mu.Unlock()
	if s == nil {
		return time.Time{}, Calm
	}
	return s.lastHeard()
}

func (s *session) lastHeard() (time.Time, Strain) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.heard, s.strain
}

// ErrUnsent marks a request that certainly didn't reach the peer.
var ErrUnsent = errors.New("not sent")

// Turn is a lock that can be waited for beside other things: it holds one token.
type Turn chan struct{}

// NewTurn is a turn that nobody has.
func NewTurn() Turn {
	t := make(Turn, 1)
	t <- struct{}{}
	return t
}

// Take waits for the turn.
func (t Turn) Take() { <-t }

// Give gives it to the next.
func (t Turn) Give() { t <- struct{}{} }

// session is one connection of a link.
type session struct {
	conn    net.Conn
	done    chan struct{}
	longest int // request, in bytes

	turn  Turn        // to send a frame
	terse atomic.Bool // the peer reads terse requests

	mu      sync.Mutex
	last    uint64 // request number
	waiting map[uint64]chan Reply
	heard   time.Time
	strain  Strain
	owed    int       // requests given up since the last that was answered
	since   time.Time // the first of them
	err     error
}

// session returns the link's connection, dialling when there's none.
func (l *Link) session(ctx context.Context) (*session, error) {
	select {
	case <-l.turn:
	case <-ctx.Done():
		return nil, context.Cause(ctx)
	}
	defer l.turn.Give()
	l.mu.Lock()
	s := l.now
	l.mu.Unlock()
	if s != nil {
		select {
		case <-s.done:
		default:
			return s, nil
		}
	}
	c, err := l.o.Dial(ctx)
	if err != nil {
		return nil, err
	}
	s = &session{conn: c, longest: cmp.Or(l.o.MaxRequest, MaxRequest), done: make(chan struct{}), turn: NewTurn(), waiting: map[uint64]chan Reply{}, heard: time.Now()}
	if !l.o.Go(s.receive) {
		c.Close()
		return nil, net.ErrClosed
	}
	l.mu.Lock()
	l.now = s
	l.mu.Unlock()
	return s, nil
}

// receive pairs replies with requests until the connection ends; closing it ends that.
func (s *session) receive() {
	defer close(s.done)
	defer s.conn.Close()
	var newest *arbiter.Record
	for {
		var r Reply
		err := Read(s.conn, &r, MaxReply)
		if err == nil {
			err = r.resolve(newest)
			newest = cmp.Or(r.known, newest)
		}
		if err != nil {
			s.mu.Lock()
			s.err = err
			s.mu.Unlock()
			return
		}
		if r.Lean {
			s.terse.Store(true)
		}
		s.mu.Lock()
		s.heard, s.strain = time.Now(), r.Strain
		to := s.waiting[r.ID]
		if !r.More {
			delete(s.waiting, r.ID)
			s.owed = 0
		}
		s.mu.Unlock()
		if to == nil {
			continue // nobody waits any more
		}
		select {
		case to <- r:
		default: // a stream's reader is behind: the newest matters, and the newest record, which may have come before
			select {
			case unread := <-to:
				if r.known == nil {
					r.known = unread.known
				}
				if r.More && r.Body == nil {
					r.Body = unread.Body
				}
			default:
			}
			to <- r
		}
	}
}

// ask sends a request and returns where its answers come.
func (s *session) ask(ctx context.Context, what string, body any) (uint64, <-chan Reply, error) {
	var err error
	req := Request{Ask: what, Lean: true}
	if p, is := body.(Proposal); is && what == AskPropose && s.terse.Load() {
		req.command = p.Command
	} else if req.Body, err = json.Marshal(body); err != nil {
		return 0, nil, fmt.Errorf("encode %s: %w", what, err)
	}
	answers := make(chan Reply, 1)
	s.mu.Lock()
	s.last++
	id := s.last
	s.waiting[id] = answers
	s.mu.Unlock()
	req.ID = id
	if until, ok := ctx.Deadline(); ok {
		req.Budget = max(1, time.Until(until).Milliseconds())
	}
	select {
	case <-s.turn:
	case <-ctx.Done():
		s.forget(id, GreetLimit)
		return id, nil, fmt.Errorf("%w: %w", ErrUnsent, context.Cause(ctx))
	}
	defer s.turn.Give()
	err = s.conn.SetWriteDeadline(time.Now().Add(GreetLimit))
	if err == nil {
		err = Write(s.conn, req, s.longest)
	}
	if err != nil { // what came of the frame, if anything, isn't whole, and nobody acts on a part
		s.conn.Close()
		return id, nil, fmt.Errorf("%w: %w", ErrUnsent, err)
	}
	return id, answers, nil
}

// maxOwed is how many requests in a row may go unanswered for a while on a connection that is
// otherwise alive: one direction of it may be dead.
const maxOwed = 3

// forget stops waiting for an answer, and gives the connection up when it is long silent.
func (s *session) forget(id uint64, quiet time.Duration) {
	s.mu.Lock()
	delete(s.waiting, id)
	if s.owed++; s.owed == 1 {
		s.since = time.Now()
	}
	dead := time.Since(s.heard) >= quiet || s.owed >= maxOwed && time.Since(s.since) >= quiet
	s.mu.Unlock()
	if dead {
		s.conn.Close()
	}
}

// Call asks and waits for the one answer. An error is either ErrUnsent, or a *Error (the
// peer's word), or means that it isn't known what the peer did.
func (l *Link) Call(ctx context.Context, what string, body, answer any) error {
	s, err := l.session(ctx)
	if err != nil {
		return fmt.Errorf("%s to %s: %w: %w", what, l.peer, ErrUnsent, err)
	}
	id, answers, err := s.ask(ctx, what, body)
	if err != nil {
		return fmt.Errorf("%s to %s: %w", what, l.peer, err)
	}
	select {
	case r := <-answers:
		return l.open(what, r, answer)
	case <-s.done:
		select {
		case r := <-answers: // it came last
			return l.open(what, r, answer)
		default:
			return fmt.Errorf("%s to %s: connection lost: %w", what, l.peer, s.err)
		}
	case <-ctx.Done():
		s.forget(id, l.o.Quiet())
		return fmt.Errorf("%s to %s: no answer: %w", what, l.peer, context.Cause(ctx))
	}
}

func (l *Link) open(what string, r Reply, answer any) error {
	if r.Code != OK {
		return fmt.Errorf("%s to %s: %w", what, l.peer, &Error{Code: r.Code, Text: r.Text, Pause: r.Pause})
	}
	if answer == nil {
		return nil
	}
	if string(r.Body) != EmptyBody {
		if err := json.Unmarshal(r.Body, answer); err != nil {
			return fmt.Errorf("%s to %s: answer: %w", what, l.peer, err)
		}
	}
	if a, wants := answer.(Recorded); wants && r.known != nil {
		a.SetRecord(*r.known)
	}
	return nil
}

// tell hands a stream's answer over; one without anything only says that the peer is there.
func (r Reply) tell(each func(json.RawMessage, *arbiter.Record) error) error {
	if r.known == nil && len(r.Body) == 0 {
		return nil
	}
	return each(r.Body, r.known)
}

// Stream asks and hands each answer to each, with its record if it has one, until the peer ends it, the peer
// falls silent for quiet (it repeats itself more often than that), or ctx is done. Whoever is slow misses
// what is between, but never the newest record.
func (l *Link) Stream(ctx context.Context, what string, each func(json.RawMessage, *arbiter.Record) error) error {
	s, err := l.session(ctx)
	if err != nil {
		return fmt.Errorf("%s to %s: %w", what, l.peer, err)
	}
	id, answers, err := s.ask(ctx, what, nil)
	if err != nil {
		return fmt.Errorf("%s to %s: %w", what, l.peer, err)
	}
	defer s.forget(id, l.o.Quiet())
	silence := time.NewTimer(l.o.Quiet())
	defer silence.Stop()
	for {
		select {
		case r := <-answers:
			if !r.More {
				return l.open(what, r, nil)
			}
			if err := r.tell(each); err != nil {
				return fmt.Errorf("%s to %s: %w", what, l.peer, err)
			}
			silence.Reset(l.o.Quiet()) // the answer may have changed how long that is
		case <-s.done:
			return fmt.Errorf("%s to %s: connection lost: %w", what, l.peer, s.err)
		case <-silence.C:
			if heard, _ := s.lastHeard(); time.Since(heard) < l.o.Quiet() { // an answer to something else
				silence.Reset(l.o.Quiet() - time.Since(heard))
				continue
			}
			return fmt.Errorf("%s to %s: no response for %v", what, l.peer, l.o.Quiet())
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
}
