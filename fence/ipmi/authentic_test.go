package ipmi

import (
	"errors"
	"net"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/bougou/go-ipmi/pkg/types"

	"github.com/solevip/solevip/fence"
	"github.com/solevip/solevip/fence/ipmi/internal/verify"
	"github.com/solevip/solevip/test/kit/bmc"
	"github.com/solevip/solevip/test/kit/need"
)

// Places in an IPMI answer (IPMI 2.0 §13.8).
const netFnAt, checksumAt, sequenceAt, commandAt, powerAt = 1, 2, 4, 5, 7

func faulty(t *testing.T, address string, fault bmc.Fault) string {
	t.Helper()
	r := must(bmc.NewRelay(address, password, fault))
	t.Cleanup(r.Close)
	return r.Addr()
}

// atStatus applies a fault to the answers to Get Chassis Status only.
func atStatus(fault func(s *bmc.Session, p bmc.Packet, sound []byte) [][]byte) bmc.Fault {
	const chassisResponse, status = 1, 1
	return func(s *bmc.Session, answer []byte) [][]byte {
		if p, is := s.Open(answer); is && p.Message[netFnAt]>>2 == chassisResponse && p.Message[commandAt] == status {
			return fault(s, p, answer)
		}
		return [][]byte{answer}
	}
}

// sideBySide runs subtests that only wait, without the limit of t.Parallel.
func sideBySide(t *testing.T) (run func(string, func(*testing.T)), wait func()) {
	var all sync.WaitGroup
	return func(name string, f func(*testing.T)) { all.Go(func() { t.Run(name, f) }) }, all.Wait
}

// falseOffs turn a packet that says off into a datagram that must not count.
var falseOffs = []struct {
	name   string
	reason error
	spoil  func(*bmc.Session, bmc.Packet) []byte
}{
	{"wrong integrity code", verify.ErrWrongCode, func(s *bmc.Session, p bmc.Packet) []byte {
		d := s.Seal(p)
		d[len(d)-1]++
		return d
	}},
	{"integrity code cut off", verify.ErrWrongCode, func(s *bmc.Session, p bmc.Packet) []byte {
		p.Flags = bmc.Encrypted
		d := s.Seal(p)
		d[5] |= bmc.Authenticated
		return d
	}},
	{"no integrity code", verify.ErrNoCode, func(s *bmc.Session, p bmc.Packet) []byte {
		p.Flags = bmc.Encrypted
		return s.Seal(p)
	}},
	{"not encrypted", verify.ErrNotEncrypted, func(s *bmc.Session, p bmc.Packet) []byte {
		p.Flags = bmc.Authenticated
		return s.Seal(p)
	}},
	{"another session", verify.ErrOtherSession, func(s *bmc.Session, p bmc.Packet) []byte {
		p.Session++
		return s.Seal(p)
	}},
	{"outside a session", verify.ErrOtherSession, func(s *bmc.Session, p bmc.Packet) []byte {
		return s.Seal(bmc.Packet{Message: p.Message})
	}},
	{"IPMI 1.5", verify.ErrOldForm, func(_ *bmc.Session, p bmc.Packet) []byte {
		return slices.Concat([]byte{6, 0, 0xff, 7}, make([]byte, 9), []byte{byte(len(p.Message))}, p.Message)
	}},
	{"half a block of ciphertext", verify.ErrWrongCode, func(s *bmc.Session, p bmc.Packet) []byte {
		d := s.Seal(p)
		d[14] -= 8
		return d
	}},
	{"cut short", verify.ErrMalformed, func(s *bmc.Session, p bmc.Packet) []byte { return s.Seal(p)[:bmc.PayloadAt+3] }},
	{"answer to the request before", verify.ErrLate, func(s *bmc.Session, p bmc.Packet) []byte {
		p.Message[sequenceAt] -= 1 << 2
		return s.Seal(p)
	}},
	{"answer of another function", verify.ErrLate, func(s *bmc.Session, p bmc.Packet) []byte {
		p.Message[netFnAt] += 6 << 2 // Get Device ID has the same command number
		return s.Seal(p)
	}},
	{"the request itself", verify.ErrLate, func(s *bmc.Session, p bmc.Packet) []byte {
		request, _ := s.Open(s.Request)
		request.Session = p.Session
		return s.Seal(request)
	}},
}

func saysOff(p bmc.Packet) bmc.Packet {
	p.Message[powerAt] &^= 1
	return p
}

// The relay's packets are sound unless they are spoilt: otherwise the other tests would prove nothing.
func TestAuthenticOffOfTheRelayCounts(t *testing.T) {
	other, _ := inProcess(t, "127.0.0.1:0", types.CipherSuiteID17)
	for _, address := range []string{simulated(t).Addr(), other} {
		address = faulty(t, address, atStatus(func(s *bmc.Session, p bmc.Packet, _ []byte) [][]byte { return [][]byte{s.Seal(saysOff(p))} }))
		power(t, device(t, Options{Address: address}), fence.PowerOff)
	}
}

func TestSoundAnswerCountsBehindAFalseOff(t *testing.T) {
	t.Parallel()
	other, _ := inProcess(t, "127.0.0.1:0", types.CipherSuiteID17)
	for suite, address := range map[string]string{"suite 3": simulated(t).Addr(), "suite 17": other} {
		for _, row := range falseOffs {
			t.Run(suite+"/"+row.name, func(t *testing.T) {
				address := faulty(t, address, atStatus(func(s *bmc.Session, p bmc.Packet, sound []byte) [][]byte {
					return [][]byte{row.spoil(s, saysOff(p)), sound}
				}))
				power(t, device(t, Options{Address: address}), fence.PowerOn)
			})
		}
	}
}

func TestFalseOffsAloneAreUnknown(t *testing.T) {
	t.Parallel()
	start, wait := sideBySide(t)
	defer wait()
	for _, row := range falseOffs {
		start(row.name, func(t *testing.T) {
			b, _ := inProcess(t, "127.0.0.1:0", types.CipherSuiteID17)
			address := faulty(t, b, atStatus(func(s *bmc.Session, p bmc.Packet, _ []byte) [][]byte { return [][]byte{row.spoil(s, saysOff(p))} }))
			r := run(t, device(t, Options{Address: address, Timeout: lossy}))
			kind := ErrNotAuthentic
			if row.reason == verify.ErrLate {
				kind = ErrUnreachable
			}
			if r.Outcome != fence.Unknown || !errors.Is(r.Err, kind) || !strings.Contains(r.Err.Error(), row.reason.Error()) {
				t.Errorf("got %v: %v", r.Outcome, r.Err)
			}
		})
	}
}

// A recording of a true off comes again after the machine was switched on.
func TestOffOfAnEarlierSessionDoesNotCount(t *testing.T) {
	b := simulated(t)
	var recorded atomic.Pointer[[]byte]
	d := device(t, Options{Address: faulty(t, b.Addr(), atStatus(func(_ *bmc.Session, _ bmc.Packet, sound []byte) [][]byte {
		recorded.CompareAndSwap(nil, &sound)
		return [][]byte{*recorded.Load(), sound}
	}))})
	if err := d.Off(t.Context(), shot); err != nil {
		t.Fatal(err)
	}
	power(t, d, fence.PowerOff)
	if err := b.PowerOn(); err != nil {
		t.Fatal(err)
	}
	power(t, d, fence.PowerOn)
}

// ipmitool reads the power through a relay.
func ipmitool(t *testing.T, address string) string {
	t.Helper()
	need.Programs(t, "ipmitool")
	host, port, _ := net.SplitHostPort(address)
	out, _ := exec.CommandContext(t.Context(), "ipmitool", "-I", "lanplus", "-C", "3", "-N", "5", "-R", "1",
		"-H", host, "-p", port, "-U", "fence", "-P", password, "chassis", "power", "status").CombinedOutput()
	return string(out)
}

// All answers inside the session have zeros for a code, beginning with that to the privilege.
func TestBMCWithWrongCodesIsRefusedAsByIpmitool(t *testing.T) {
	t.Parallel()
	address := faulty(t, simulated(t).Addr(), func(_ *bmc.Session, answer []byte) [][]byte {
		if bmc.PayloadType(answer)&bmc.Authenticated != 0 {
			clear(answer[len(answer)-12:])
		}
		return [][]byte{answer}
	})
	got, err := device(t, Options{Address: address, Timeout: lossy}).Status(t.Context(), shot)
	const want = "no authentic answer from the BMC: an answer with a wrong integrity code"
	if cause := (fence.Health{Err: err}).Cause(); got != fence.PowerUnknown || cause.What != want {
		t.Errorf("power is %v (%v), and the status shows %q", got, err, cause.What)
	}
	if out := ipmitool(t, address); !strings.Contains(out, "invalid authcode") || strings.Contains(out, "Chassis Power") {
		t.Errorf("ipmitool: %s", out)
	}
}

func TestQuirksThatIpmitoolToleratesAreTolerated(t *testing.T) {
	t.Parallel()
	b := simulated(t)
	for name, quirk := range map[string]func(*bmc.Packet){
		"wrong checksums":                     func(p *bmc.Packet) { p.Message[checksumAt]++; p.Message[len(p.Message)-1]++ },
		"session sequence number stays 0":     func(p *bmc.Packet) { p.Sequence = 0 },
		"session sequence number big-endian":  func(p *bmc.Packet) { p.Sequence <<= 24 },
		"zeros in the pad before the trailer": func(p *bmc.Packet) { p.Pad = 0 },
	} {
		t.Run(name, func(t *testing.T) {
			address := faulty(t, b.Addr(), func(s *bmc.Session, answer []byte) [][]byte {
				if p, is := s.Open(answer); is {
					quirk(&p)
					answer = s.Seal(p)
				}
				return [][]byte{answer}
			})
			power(t, device(t, Options{Address: address}), fence.PowerOn)
			if out := ipmitool(t, address); !strings.Contains(out, "Chassis Power is on") {
				t.Errorf("ipmitool: %s", out)
			}
		})
	}
}

func TestFaultyAnswersToTheLogin(t *testing.T) {
	t.Parallel()
	start, wait := sideBySide(t)
	defer wait()
	for _, row := range []struct {
		name         string
		step         byte
		at           int // in the payload; the byte has its lowest bit changed
		kind, reason error
	}{
		{"no authentication", bmc.OpenSessionResponse, 16, ErrCipher, verify.ErrAlgorithms},
		{"no integrity", bmc.OpenSessionResponse, 24, ErrCipher, verify.ErrAlgorithms},
		{"no encryption", bmc.OpenSessionResponse, 32, ErrCipher, verify.ErrAlgorithms},
		{"another session is opened", bmc.OpenSessionResponse, 4, ErrLogin, verify.ErrOtherSession},
		{"RAKP 2 of another session", bmc.RAKP2, 4, ErrLogin, verify.ErrOtherSession},
		{"RAKP 2 with a wrong code", bmc.RAKP2, 59, ErrAuth, verify.ErrLoginCode},
		{"RAKP 4 of another session", bmc.RAKP4, 4, ErrLogin, verify.ErrOtherSession},
		{"RAKP 4 with a wrong code", bmc.RAKP4, 19, ErrAuth, verify.ErrLoginCode},
	} {
		start(row.name, func(t *testing.T) {
			b := simulated(t)
			var steps atomic.Int32
			spoil := func(thenSound bool) *Device {
				return device(t, Options{Ciphers: []int{3}, Address: faulty(t, b.Addr(), func(_ *bmc.Session, answer []byte) [][]byte {
					if bmc.PayloadType(answer) != row.step {
						return [][]byte{answer}
					}
					steps.Add(1)
					spoilt := slices.Clone(answer)
					spoilt[bmc.PayloadAt+row.at] ^= 1
					if thenSound {
						return [][]byte{spoilt, answer}
					}
					return [][]byte{spoilt}
				})})
			}
			got, err := spoil(false).Status(t.Context(), shot)
			if got != fence.PowerUnknown || !errors.Is(err, row.kind) || !strings.Contains(err.Error(), row.reason.Error()) {
				t.Errorf("power is %v (%v)", got, err)
			}
			if steps.Load() != 1 { // BMCs lock a user out after a few attempts
				t.Errorf("the step was made %d times", steps.Load())
			}
			power(t, spoil(true), fence.PowerOn)
		})
	}
}
