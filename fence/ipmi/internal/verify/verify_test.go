package verify

import (
	"bytes"
	"crypto/hmac"
	"crypto/md5"
	"crypto/sha1"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"hash"
	"slices"
	"testing"

	"github.com/bougou/go-ipmi/pkg/crypto"
)

const password = "s3cret"

// suite is a cipher suite as the specification has it (IPMI 2.0 §13.28, §22.15.2). No simulator
// speaks 8 and 12, so both ends of a session are written down here.
type suite struct {
	auth, integrity byte
	hash            func() hash.Hash
	codeLength      int
}

var suites = map[string]suite{"3": {1, 1, sha1.New, 12}, "8": {2, 2, md5.New, 16}, "12": {2, 3, md5.New, 16}, "17": {3, 4, sha256.New, 16}}

func (c suite) mac(key []byte, parts ...[]byte) []byte {
	h := hmac.New(c.hash, key)
	h.Write(slices.Concat(parts...))
	return h.Sum(nil)
}

func datagram(kind byte, session []byte, parts ...[]byte) []byte {
	payload := slices.Concat(parts...)
	return slices.Concat([]byte{6, 0, 0xff, 7, 6, kind}, session, make([]byte, 4), binary.LittleEndian.AppendUint16(nil, uint16(len(payload))), payload)
}

type exchange struct{ request, answer []byte }

// script is a login and two readings of the power. Sign gives any payload a right integrity code.
func (c suite) script() (all []exchange, sign func(payload []byte) []byte) {
	zero, console, bmc := make([]byte, 4), []byte("CONS"), []byte("BMC.")
	ours, theirs, guid := []byte("console's random"), []byte("the BMC's random"), []byte("the BMC's GUID..")
	role, user := []byte{0x13}, []byte("\x05fence")
	algorithms := []byte{0, 0, 0, 8, c.auth, 0, 0, 0, 1, 0, 0, 8, c.integrity, 0, 0, 0, 2, 0, 0, 8, 1, 0, 0, 0}
	sik := c.mac([]byte(password), ours, theirs, role, user)
	k1, k2 := c.mac(sik, bytes.Repeat([]byte{1}, 20)), c.mac(sik, bytes.Repeat([]byte{2}, 20))
	signFor := func(session, payload []byte) []byte {
		d := append(datagram(0xc0, session, payload), 0xff, 0xff, 2, 7)
		if c.integrity == 3 {
			sum := md5.Sum(slices.Concat([]byte(password), d[4:], []byte(password)))
			return append(d, sum[:]...)
		}
		return append(d, c.mac(k1, d[4:])[:c.codeLength]...)
	}
	seal := func(session []byte, message ...byte) []byte {
		payload, _ := crypto.EncryptAESPayload(message, k2, guid)
		return signFor(session, payload)
	}
	all = []exchange{
		{datagram(0x10, zero, zero, console, algorithms), datagram(0x11, zero, zero, console, bmc, algorithms)},
		{datagram(0x12, zero, zero, bmc, ours, role, zero[:2], user),
			datagram(0x13, zero, zero, console, theirs, guid, c.mac([]byte(password), console, bmc, ours, theirs, guid, role, user))},
		{datagram(0x14, zero, zero, bmc), datagram(0x15, zero, zero, console, c.mac(sik, ours, bmc, guid)[:c.codeLength])},
	}
	for _, sequence := range []byte{2 << 2, 3 << 2} {
		all = append(all, exchange{seal(bmc, 0x20, 0, 0, 0x81, sequence, 1, 0), seal(console, 0x81, 1<<2, 0, 0x20, sequence, 1, 0, 0, 0, 0, 0)})
	}
	return all, func(payload []byte) []byte { return signFor(console, payload) }
}

// awaiting is a session that has sent the last of some requests, and got the answers to the others.
func awaiting(t testing.TB, all []exchange) *Session {
	t.Helper()
	s := &Session{Password: password}
	for i, e := range all {
		s.Sent(e.request)
		if i == len(all)-1 {
			break
		}
		if err := s.Received(e.answer); err != nil {
			t.Fatalf("answer %d: %v", i, err)
		}
	}
	return s
}

func TestEveryBitOfAnAnswerIsCovered(t *testing.T) {
	for name, c := range suites {
		all, _ := c.script()
		s, sound := awaiting(t, all), all[len(all)-1].answer
		for bit := rmcpHeader * 8; bit < len(sound)*8; bit++ {
			changed := slices.Clone(sound)
			changed[bit/8] ^= 1 << (bit % 8)
			if s.Received(changed) == nil {
				t.Errorf("suite %s: the answer counts with bit %d changed", name, bit)
			}
		}
		if err := s.Received(sound); err != nil {
			t.Errorf("suite %s: %v", name, err)
		}
	}
}

func TestAnswerThatComesAgainDoesNotCount(t *testing.T) {
	for name, c := range suites {
		all, _ := c.script()
		for step := range all {
			s := awaiting(t, all[:step+1])
			for i, old := range all[:step] {
				if err := s.Received(old.answer); !errors.Is(err, ErrLate) {
					t.Errorf("suite %s: answer %d to request %d: %v", name, i, step, err)
				}
			}
		}
	}
}

func TestNothingCountsWithoutALogin(t *testing.T) {
	all, _ := suites["17"].script()
	for skipped := range 3 {
		s := &Session{Password: password}
		var err error
		for i, e := range all {
			if s.Sent(e.request); i != skipped && i != 0 {
				err = s.Received(e.answer)
			}
		}
		if (err == nil) != (skipped == 0) { // the first answer carries no key
			t.Errorf("without answer %d: %v", skipped, err)
		}
	}
}

// No datagram causes a panic at any step, not even with a right integrity code. Inside the session
// only the BMC's own answer counts.
func FuzzReceived(f *testing.F) {
	all, sign := suites["3"].script()
	for _, e := range all {
		f.Add(e.answer)
		f.Add(e.request)
	}
	for _, length := range []int{0, 8, 16, 24, 32} {
		f.Add(make([]byte, length))
	}
	f.Fuzz(func(t *testing.T, d []byte) {
		for step, e := range all {
			s := awaiting(t, all[:step+1])
			if s.Received(d) == nil && !s.LoggingIn() && !bytes.Equal(d[rmcpHeader:], e.answer[rmcpHeader:]) {
				t.Errorf("% x counts as the answer to request %d", d, step)
			}
			_ = s.Received(sign(d))
		}
	})
}
