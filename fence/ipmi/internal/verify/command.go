package verify

import (
	"crypto/aes"

	"github.com/bougou/go-ipmi/pkg/crypto"
	"github.com/bougou/go-ipmi/pkg/types"
)

// shortestMessage is the length of an IPMI request without data, and the least that is read of an
// answer (§13.8).
const shortestMessage = 7

// commandAnswer checks an answer inside the session. Nothing is decrypted before the integrity code
// has been found right.
func (s *Session) commandAnswer(p packet) error {
	switch {
	case p.session != s.proposal.RemoteConsoleSessionID:
		return ErrOtherSession
	case !p.authenticated:
		return ErrNoCode
	case !s.intact(p):
		return ErrWrongCode
	}
	message, err := s.decrypt(p)
	if err != nil {
		return err
	}
	if !answers(message, s.request) {
		return ErrLate
	}
	return nil
}

// intact checks the integrity code. It ends the datagram, and covers all from the session header
// on (§13.28.4).
func (s *Session) intact(p packet) bool {
	alg := types.IntegrityAlg(s.proposal.IntegrityAlg)
	length, _ := crypto.IntegrityAuthCodeLen(alg)
	covered := len(p.body) - length
	if s.k1 == nil || covered < sessionHeader+len(p.payload) {
		return false
	}
	code, err := crypto.SessionIntegrityAuthCode(alg, p.body[:covered], s.k1, s.Password)
	return err == nil && same(code, p.body[covered:])
}

// decrypt returns the IPMI message of a packet (§13.29).
func (s *Session) decrypt(p packet) ([]byte, error) {
	message := p.payload
	if types.CryptAlg(s.proposal.CryptAlg) != types.CryptAlg_None {
		if !p.encrypted {
			return nil, ErrNotEncrypted
		}
		if len(p.payload)%aes.BlockSize != 0 { // the library would panic
			return nil, ErrMalformed
		}
		var err error
		if message, err = crypto.DecryptAESPayload(p.payload, s.k2); err != nil {
			return nil, ErrMalformed
		}
	}
	if len(message) < shortestMessage {
		return nil, ErrMalformed
	}
	return message, nil
}

// answers reports whether a message is the response to a request: it has the request's sequence
// number and command, and the network function after the request's (§5.1, §13.8).
//
// This also refuses replays. Other sessions have other keys, and a session ends long before its 63
// sequence numbers come round again. The network function refuses our own request, sent back.
func answers(message, request []byte) bool {
	const netFn, sequence, command = 1, 4, 5 // the two low bits of the first two are a LUN
	return request != nil && message[netFn]>>2 == request[netFn]>>2+1 &&
		message[sequence]>>2 == request[sequence]>>2 && message[command] == request[command]
}
