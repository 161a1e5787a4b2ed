package bmc

import (
	"bytes"
	"crypto/aes"
	"crypto/cipher"
	"crypto/hmac"
	"crypto/sha1"
	"crypto/sha256"
	"encoding/binary"
	"hash"
	"slices"
)

// Payload types and flags of RMCP+ (IPMI 2.0 §13.6, §13.27.3).
const (
	OpenSessionResponse, RAKP1, RAKP2, RAKP4 = 0x11, 0x12, 0x13, 0x15
	Encrypted, Authenticated                 = 0x80, 0x40
)

// PayloadAt is where an RMCP+ datagram's payload begins.
const PayloadAt = 16

// PayloadType is the payload type of an RMCP+ datagram with its flags, and 0 for any other datagram.
func PayloadType(datagram []byte) byte {
	if len(datagram) < PayloadAt || datagram[4] != 6 {
		return 0
	}
	return datagram[5]
}

// Session is what a [Relay] knows of one session with cipher suite 3 or 17. It uses no code of the
// client's library, so that a mistake there isn't repeated here.
type Session struct {
	Request []byte // the client's last datagram

	password   string
	hash       func() hash.Hash
	codeLength int
	rakp1      []byte
	k1, k2     []byte
}

func (s *Session) sawRequest(datagram []byte) {
	s.Request = datagram
	if PayloadType(datagram) == RAKP1 {
		s.rakp1 = datagram[PayloadAt:]
	}
}

// sawAnswer derives the keys from RAKP 2 (§13.31, §13.32).
func (s *Session) sawAnswer(datagram []byte) {
	const withoutCode = PayloadAt + 40
	if PayloadType(datagram) != RAKP2 || len(datagram) <= withoutCode {
		return
	}
	s.hash, s.codeLength = sha1.New, 12
	if len(datagram)-withoutCode == sha256.Size {
		s.hash, s.codeLength = sha256.New, 16
	}
	clientRandom, role, user, ownRandom := s.rakp1[8:24], s.rakp1[24:25], s.rakp1[27:], datagram[PayloadAt+8:PayloadAt+24]
	sik := s.mac([]byte(s.password), slices.Concat(clientRandom, ownRandom, role, user))
	s.k1, s.k2 = s.mac(sik, bytes.Repeat([]byte{1}, 20)), s.mac(sik, bytes.Repeat([]byte{2}, 20))
}

func (s *Session) mac(key, text []byte) []byte {
	h := hmac.New(s.hash, key)
	h.Write(text)
	return h.Sum(nil)
}

// Packet is a datagram inside a session, taken apart.
type Packet struct {
	Flags             byte
	Session, Sequence uint32
	Message           []byte // the IPMI message in plain text
	Pad               byte   // fills the trailer
}

// Open takes a datagram apart; false if it isn't one inside the session.
func (s *Session) Open(datagram []byte) (Packet, bool) {
	if PayloadType(datagram) != Encrypted|Authenticated {
		return Packet{}, false
	}
	payload := datagram[PayloadAt:][:binary.LittleEndian.Uint16(datagram[14:])]
	plain := make([]byte, len(payload)-aes.BlockSize)
	cipher.NewCBCDecrypter(s.block(), payload[:aes.BlockSize]).CryptBlocks(plain, payload[aes.BlockSize:])
	return Packet{
		Flags: datagram[5], Session: binary.LittleEndian.Uint32(datagram[6:]), Sequence: binary.LittleEndian.Uint32(datagram[10:]),
		Message: plain[:len(plain)-1-int(plain[len(plain)-1])], Pad: 0xff,
	}, true
}

// Seal makes a datagram, which is encrypted and has an integrity code as the packet's flags say.
func (s *Session) Seal(p Packet) []byte {
	payload := p.Message
	if p.Flags&Encrypted != 0 {
		payload = s.encrypt(payload)
	}
	out := []byte{6, 0, 0xff, 7, 6, p.Flags}
	out = binary.LittleEndian.AppendUint32(out, p.Session)
	out = binary.LittleEndian.AppendUint32(out, p.Sequence)
	out = binary.LittleEndian.AppendUint16(out, uint16(len(payload)))
	out = append(out, payload...)
	if p.Flags&Authenticated == 0 {
		return out
	}
	pad := -(len(out) + 2) & 3
	out = append(append(out, bytes.Repeat([]byte{p.Pad}, pad)...), byte(pad), 7)
	return append(out, s.mac(s.k1, out[4:])[:s.codeLength]...)
}

func (s *Session) encrypt(message []byte) []byte {
	out := append(make([]byte, aes.BlockSize), message...) // any IV will do
	pad := -(len(message) + 1) & (aes.BlockSize - 1)
	for i := range pad {
		out = append(out, byte(i+1))
	}
	out = append(out, byte(pad))
	cipher.NewCBCEncrypter(s.block(), out[:aes.BlockSize]).CryptBlocks(out[aes.BlockSize:], out[aes.BlockSize:])
	return out
}

func (s *Session) block() cipher.Block {
	block, _ := aes.NewCipher(s.k2[:16]) // the length is right
	return block
}
