// Package verify decides which datagrams of a BMC count as answers. It follows one RMCP+ session
// from the datagrams in both directions, derives the session's keys, and checks each answer against
// the last request (IPMI 2.0 §13.15 to §13.32). It sends nothing and keeps no time.
//
// It ignores what the integrity code makes needless and BMCs get wrong: the message's checksums,
// the content of pads, and the session's sequence numbers. ipmitool ignores those, too.
package verify

import (
	"errors"

	"github.com/bougou/go-ipmi/pkg/rmcpplus"
	"github.com/bougou/go-ipmi/pkg/types"
)

// The reasons why a datagram doesn't count.
var (
	// ErrLate is an answer to another request. A slow BMC answers twice what was sent twice.
	ErrLate = errors.New("an answer to an earlier request")

	ErrMalformed    = errors.New("a malformed answer")
	ErrAlgorithms   = errors.New("other algorithms than were asked for")
	ErrLoginCode    = errors.New("a wrong RAKP authentication code")
	ErrOldForm      = errors.New("an IPMI 1.5 answer inside the session")
	ErrOtherSession = errors.New("an answer with another session ID")
	ErrNoCode       = errors.New("an answer without an integrity code")
	ErrWrongCode    = errors.New("an answer with a wrong integrity code")
	ErrNotEncrypted = errors.New("an answer that isn't encrypted")
)

// Session follows one session. The zero value with Password and Key set is ready for the first
// datagram. It isn't safe for concurrent use.
type Session struct {
	Password string
	Key      []byte // K_g; empty: the BMC has none

	begun    bool              // a login has begun: from then on no datagram counts unchecked
	asked    types.PayloadType // of the last request
	proposal rmcpplus.OpenSessionRequest
	rakp1    rmcpplus.RAKPMessage1
	guid     [16]byte
	sik      []byte // set by a sound RAKP 2
	k1, k2   []byte // set by a sound RAKP 4
	request  []byte // the last IPMI message inside the session; nil if it can't be read
	refusal  error
}

// Refusal is the status with which the BMC has refused to open the session, or nil.
func (s *Session) Refusal() error { return s.refusal }

// Sent records a datagram to the BMC.
func (s *Session) Sent(datagram []byte) {
	p, err := parse(datagram)
	s.asked, s.request = p.kind, nil
	if err != nil {
		return
	}
	s.begun = true
	// The library has just packed these. If one can't be read, no answer will match it.
	switch p.kind {
	case types.PayloadTypeRmcpOpenSessionRequest:
		_ = s.proposal.Unpack(p.payload)
	case types.PayloadTypeRAKPMessage1:
		_ = s.rakp1.Unpack(p.payload)
	case types.PayloadTypeIPMI:
		s.request, _ = s.decrypt(p)
	}
}

// LoggingIn reports whether the last request was a step of the login.
func (s *Session) LoggingIn() bool { return s.asked >= types.PayloadTypeRmcpOpenSessionRequest }

// Received returns nil if a datagram from the BMC counts as the answer to the last request, and
// otherwise the reason. A datagram that doesn't count changes nothing.
func (s *Session) Received(datagram []byte) error {
	p, err := parse(datagram)
	switch {
	case !s.begun:
		return nil // the channel's capabilities have no protection, and nothing rests on them
	case s.LoggingIn() && (err != nil || p.kind != s.asked+1): // §13.27.3
		return ErrLate
	case s.LoggingIn():
		return s.loginAnswer(p)
	case err != nil:
		return err
	case p.kind != types.PayloadTypeIPMI:
		return ErrLate
	}
	return s.commandAnswer(p)
}
