package verify

import (
	"crypto/hmac"

	"github.com/bougou/go-ipmi/pkg/crypto"
	"github.com/bougou/go-ipmi/pkg/rmcpplus"
	"github.com/bougou/go-ipmi/pkg/types"
)

// loginAnswer checks the answer to a step of the login.
func (s *Session) loginAnswer(p packet) error {
	switch {
	case len(p.payload) > 1 && types.RmcpStatusCode(p.payload[1]) != types.RmcpStatusCodeNoErrors:
		if p.kind == types.PayloadTypeRmcpOpenSessionResponse {
			s.refusal = types.NewRmcpStatusError(types.RmcpStatusCode(p.payload[1]))
		}
		return nil // a refusal has no code to check, and ends the login
	case p.kind == types.PayloadTypeRmcpOpenSessionResponse:
		return s.opened(p.payload)
	case p.kind == types.PayloadTypeRAKPMessage2:
		return s.rakp2(p.payload)
	}
	return s.rakp4(p.payload)
}

// opened checks an Open Session Response (§13.18). No later code covers the choice of algorithms,
// so only this comparison keeps a session from having none.
func (s *Session) opened(payload []byte) error {
	var answer rmcpplus.OpenSessionResponse
	switch asked := s.proposal; {
	case answer.Unpack(payload) != nil:
		return ErrMalformed
	case answer.RemoteConsoleSessionID != asked.RemoteConsoleSessionID:
		return ErrOtherSession
	case answer.AuthAlg != asked.AuthAlg, answer.IntegrityAlg != asked.IntegrityAlg, answer.CryptAlg != asked.CryptAlg:
		return ErrAlgorithms
	}
	return nil
}

// rakp2 checks that the BMC knows the password (§13.21, §13.31).
func (s *Session) rakp2(payload []byte) error {
	alg, asked := types.AuthAlg(s.proposal.AuthAlg), &s.rakp1
	answer := rmcpplus.RAKPMessage2{AuthAlg: alg}
	if answer.Unpack(payload) != nil {
		return ErrMalformed
	}
	if answer.RemoteConsoleSessionID != s.proposal.RemoteConsoleSessionID {
		return ErrOtherSession
	}
	ours, theirs := asked.RemoteConsoleRandomNumber[:], answer.ManagedSystemRandomNumber[:]
	user, key := string(asked.Username), crypto.PadPassword20([]byte(s.Password))
	code, err := crypto.RAKP2AuthCode(alg, answer.RemoteConsoleSessionID, asked.ManagedSystemSessionID,
		ours, theirs, answer.ManagedSystemGUID[:], asked.Role(), user, key)
	if err != nil || !same(code, answer.KeyExchangeAuthenticationCode) {
		return ErrLoginCode
	}
	if len(s.Key) > 0 {
		key = s.Key
	}
	s.guid = answer.ManagedSystemGUID
	s.sik, err = crypto.DeriveSIK(alg, ours, theirs, asked.Role(), user, key)
	return err
}

// rakp4 checks that the BMC has the same session key (§13.23, §13.31), and derives the others from
// it (§13.32).
func (s *Session) rakp4(payload []byte) error {
	alg := types.AuthAlg(s.proposal.AuthAlg)
	answer := rmcpplus.RAKPMessage4{AuthAlg: alg}
	if answer.Unpack(payload) != nil {
		return ErrMalformed
	}
	if answer.MgmtConsoleSessionID != s.proposal.RemoteConsoleSessionID {
		return ErrOtherSession
	}
	code, err := crypto.RAKP4ICV(alg, s.rakp1.RemoteConsoleRandomNumber[:], s.rakp1.ManagedSystemSessionID, s.guid[:], s.sik)
	if err != nil || s.sik == nil || !same(code, answer.IntegrityCheckValue) {
		return ErrLoginCode
	}
	if s.k1, err = crypto.DeriveK1(alg, s.sik); err != nil {
		return err
	}
	s.k2, err = crypto.DeriveK2(alg, s.sik)
	return err
}

// same compares two codes. The empty code of the algorithm "none" proves nothing.
func same(want, got []byte) bool { return len(want) > 0 && hmac.Equal(want, got) }
