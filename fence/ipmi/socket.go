package ipmi

import (
	"errors"
	"net"
	"os"
	"sync"
	"time"

	"github.com/solevip/solevip/fence"
	"github.com/solevip/solevip/fence/ipmi/internal/verify"
)

// maxGrace bounds [socket.grace].
const maxGrace = time.Second

// socket is handed to the library. It is ours to close, and knows IPv6. It passes only authentic
// answers on, because the library checks none inside a session.
type socket struct {
	net.Conn
	// grace is how long a sound answer may follow a login answer that failed. The usual cause is a
	// wrong password, so the step isn't sent again: BMCs count such attempts and lock the user out.
	grace time.Duration

	mu       sync.Mutex
	deadline time.Time // of reads
	session  verify.Session
	dropped  error // why datagrams were dropped since the last one that counted
	unsent   error // why the last datagram was not sent
}

// Dial is how the library takes it.
func (s *socket) Dial(string, string) (net.Conn, error) { return s, nil }

func (s *socket) Write(datagram []byte) (int, error) {
	s.mu.Lock()
	s.session.Sent(datagram)
	s.mu.Unlock()
	n, err := s.Conn.Write(datagram)
	s.mu.Lock()
	defer s.mu.Unlock()
	s.unsent = err
	return n, err
}

// errLoginFailed isn't a timeout, so the library doesn't send the step again.
var errLoginFailed = errors.New("the answer to the login failed its check")

// Read returns the next datagram that counts. It drops the others, so that they can't spoil a
// sound answer behind them.
func (s *socket) Read(datagram []byte) (int, error) {
	for inGrace := false; ; {
		n, err := s.Conn.Read(datagram)
		if inGrace && errors.Is(err, os.ErrDeadlineExceeded) {
			return 0, errLoginFailed
		}
		if err != nil {
			return 0, err
		}
		counts, loginFailed := s.judge(datagram[:n])
		if counts {
			return n, nil
		}
		if loginFailed {
			inGrace = true
			s.waitAtMost(s.grace)
		}
	}
}

// judge checks a datagram, and records why it doesn't count.
func (s *socket) judge(datagram []byte) (counts, loginFailed bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	reason := s.session.Received(datagram)
	late := errors.Is(reason, verify.ErrLate)
	if !late || s.dropped == nil { // any other reason says more
		s.dropped = reason
	}
	return reason == nil, reason != nil && !late && s.session.LoggingIn()
}

// droppedError is an error of the library, with the reason why it was given no answer.
type droppedError struct{ err, reason error }

func (e *droppedError) Error() string   { return e.err.Error() }
func (e *droppedError) Unwrap() []error { return []error{e.err, e.reason} }

// withReason adds to an error of the library why the last datagrams were dropped, if any were. It
// also restores two causes that the library loses: a failed send during a login, and a short refusal.
func (s *socket) withReason(err error) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case err != nil && fence.NotSent(s.unsent) != nil:
		return s.unsent
	case err != nil && s.session.Refusal() != nil:
		return s.session.Refusal()
	case err == nil || s.dropped == nil:
		return err
	}
	return &droppedError{err, s.dropped}
}

// SetDeadline records the library's deadline, so that waitAtMost never extends it.
func (s *socket) SetDeadline(t time.Time) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.deadline = t
	return s.Conn.SetDeadline(t)
}

// waitAtMost brings the deadline forward.
func (s *socket) waitAtMost(d time.Duration) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if t := time.Now().Add(d); t.Before(s.deadline) {
		s.deadline = t
		_ = s.Conn.SetReadDeadline(t) // the next read reports a closed socket
	}
}
