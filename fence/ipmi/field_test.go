package ipmi

import (
	"context"
	"errors"
	"net"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	library "github.com/bougou/go-ipmi/pkg/bmc"
	"github.com/bougou/go-ipmi/pkg/clock"
	"github.com/bougou/go-ipmi/pkg/types"

	"github.com/solevip/solevip/fence"
	"github.com/solevip/solevip/test/kit/bmc"
)

// What BMCs in the field do that the specification doesn't have.

// openSession is a proposal to open a session, and its authentication algorithm (IPMI 2.0 §13.17).
func openSession(datagram []byte) (algorithm byte, ok bool) {
	const payload, openSessionRequest = 16, 0x10
	if len(datagram) < payload+13 || datagram[4] != 6 || datagram[5]&0x3f != openSessionRequest {
		return 0, false
	}
	return datagram[payload+12], true
}

// Some BMCs drop a proposal that they don't understand.
func TestSuiteThatIsLeftUnansweredIsPassedOver(t *testing.T) {
	t.Parallel()
	var ignored atomic.Int32
	b := simulated(t)
	address := relay(t, b.Addr(), func(toBMC bool, datagram []byte) bool {
		algorithm, is := openSession(datagram)
		if toBMC && is && algorithm == byte(types.AuthAlg_HMAC_SHA256) {
			ignored.Add(1)
			return true
		}
		return false
	})
	d := device(t, Options{Address: address, Timeout: lossy})
	power(t, d, fence.PowerOn)
	if ignored.Load() != Sends {
		t.Fatalf("the proposal was sent %d times, want %d", ignored.Load(), Sends)
	}
	power(t, d, fence.PowerOn)
	if ignored.Load() != Sends {
		t.Error("the next session began with the same suite")
	}
}

// When all of the time went into a suite that was left unanswered, the next call begins with the other one.
func TestSuiteThatTookAllTheTimeIsNotTheFirstAgain(t *testing.T) {
	t.Parallel()
	b := simulated(t)
	address := relay(t, b.Addr(), func(toBMC bool, datagram []byte) bool {
		algorithm, is := openSession(datagram)
		return toBMC && is && algorithm == byte(types.AuthAlg_HMAC_SHA256)
	})
	d := device(t, Options{Address: address, Timeout: time.Minute})
	ctx, cancel := context.WithTimeout(t.Context(), lossy)
	defer cancel()
	if _, err := d.Status(ctx, shot); !errors.Is(err, ErrUnreachable) {
		t.Errorf("got %v", err)
	}
	power(t, d, fence.PowerOn)
}

func TestBMCThatAnswersNoLoginIsUnreachable(t *testing.T) {
	t.Parallel()
	b := simulated(t)
	address := relay(t, b.Addr(), func(_ bool, datagram []byte) bool { _, is := openSession(datagram); return is })
	if _, err := device(t, Options{Address: address, Timeout: mute}).Status(t.Context(), shot); !errors.Is(err, ErrUnreachable) {
		t.Errorf("got %v", err)
	}
}

// A BMC keeps a session that isn't closed for a minute, and some have two.
func TestBrokenOffCallsLeaveNoSession(t *testing.T) {
	ctx, cancel := context.WithCancelCause(t.Context())
	address, _, b := serve(t, "127.0.0.1:0", library.WithCipherSuites([]types.CipherSuiteID{types.CipherSuiteID17}),
		atPowerCommand(func() { cancel(errors.New("the epoch is another's")) }))
	d := device(t, Options{Address: address})
	if err := d.Off(ctx, shot); err != nil && !strings.Contains(err.Error(), "the epoch is another's") {
		t.Errorf("got %v", err)
	}
	// The device waits only briefly for the BMC to close the session.
	for began := time.Now(); b.Sessions.Count() != 0; time.Sleep(time.Millisecond) {
		if time.Since(began) > 30*time.Second {
			t.Fatalf("%d sessions were left", b.Sessions.Count())
		}
	}
}

func TestFullBMCIsAskedAgain(t *testing.T) {
	t.Parallel()
	address, _, b := serve(t, "127.0.0.1:0", library.WithCipherSuites([]types.CipherSuiteID{types.CipherSuiteID17}))
	b.Sessions = library.NewSessionStoreWithOptions(clock.Real, library.WithMaxSessions(2))
	var others []uint32
	for range 2 {
		s := must(b.Sessions.Allocate(1, 0, 0, 0, library.PrivilegeLevelOperator, 1))
		if err := b.Sessions.Activate(s.BMCID); err != nil {
			t.Fatal(err)
		}
		others = append(others, s.BMCID)
	}
	d := device(t, Options{Address: address})
	_, err := d.Status(t.Context(), shot)
	if !errors.Is(err, ErrFull) {
		t.Errorf("got %v", err)
	}
	time.AfterFunc(2*fullPause, func() { b.Sessions.Close(others[0]) })
	power(t, d, fence.PowerOn)
}

// A BMC makes room for somebody else, or restarts: what is sent in the old session gets no answer.
func TestDroppedSessionIsOpenedAgain(t *testing.T) {
	t.Parallel()
	b := simulated(t)
	var dropped atomic.Bool
	address := relay(t, b.Addr(), func(toBMC bool, datagram []byte) bool {
		if _, is := openSession(datagram); is {
			dropped.Store(false)
		}
		const rmcpPlus = 6 // what precedes a session isn't
		return toBMC && datagram[4] == rmcpPlus && dropped.Load()
	})
	d := device(t, Options{Address: address, Ciphers: []int{3}, Timeout: lossy})
	asked := 0
	s := shot.WithGuard(func() error { // asked once the session is open
		asked++
		dropped.Store(asked == 1)
		return nil
	})
	if err := d.Off(t.Context(), s); err != nil || asked != 2 {
		t.Errorf("off: %v, and the right was asked for %d times", err, asked)
	}
	power(t, d, fence.PowerOff)
}

func TestOneSessionIsEnough(t *testing.T) {
	b := simulate(t, bmc.Options{Sessions: 1})
	if r := run(t, device(t, Options{Address: b.Addr()})); r.Outcome != fence.Off {
		t.Errorf("got %+v", r)
	}
}

// Debian's ipmi_sim heeds the session's privilege, not the user's.
func TestOperatorMaySwitchThePower(t *testing.T) {
	d := device(t, Options{Address: simulated(t).Addr()})
	d.privilege = types.PrivilegeLevelUser
	if err := d.Off(t.Context(), shot); !errors.Is(err, ErrAuth) {
		t.Errorf("as user: %v", err)
	}
	power(t, d, fence.PowerOn)
	d.privilege = types.PrivilegeLevelOperator
	if err := d.Off(t.Context(), shot); err != nil {
		t.Errorf("as operator: %v", err)
	}
}

func TestBMCWithAKey(t *testing.T) {
	t.Parallel()
	const key, digits = "k_g-of-the-BMC", "0x6b5f672d6f662d7468652d424d43"
	other, _, _ := serve(t, "127.0.0.1:0", library.WithCipherSuites([]types.CipherSuiteID{types.CipherSuiteID17}), library.WithKG([]byte(key)))
	for _, address := range []string{simulate(t, bmc.Options{Key: key}).Addr(), other} {
		for _, k := range []string{key, digits} {
			power(t, device(t, Options{Address: address, Key: k}), fence.PowerOn)
		}
		for _, k := range []string{"", "another"} {
			if _, err := device(t, Options{Address: address, Key: k}).Status(t.Context(), shot); !errors.Is(err, ErrAuth) {
				t.Errorf("%s with the key %q: %v", address, k, err)
			}
		}
	}
}

func TestKeyAsToolsTakeIt(t *testing.T) {
	for _, row := range []struct{ name, text, want string }{
		{"text", "secret", "secret"},
		{"digits that may be text", "616263", "616263"},
		{"digits after 0x", "0x616263", "abc"},
		{"more digits than a text can have", strings.Repeat("61", 20), strings.Repeat("a", 20)},
		{"none, as BMCs show it", strings.Repeat("0", 40), ""},
	} {
		if got, err := parseKey(row.text); string(got) != row.want || err != nil {
			t.Errorf("%s: %q (%v), want %q", row.name, got, err, row.want)
		}
	}
	for _, text := range []string{"0x616", "0xkey", strings.Repeat("s", 21), "0x" + strings.Repeat("61", 21)} {
		if got, err := parseKey(text); err == nil || strings.Contains(err.Error(), text) {
			t.Errorf("%s: %q (%v)", text, got, err)
		}
	}
}

// OpenBMC says off after a restart until it has found out, and Get Device ID tells that it isn't ready.
func TestOffOfABMCThatStartsIsUnknown(t *testing.T) {
	const notAvailable = 0x80
	address, chassis, _ := serve(t, "127.0.0.1:0", library.WithCipherSuites([]types.CipherSuiteID{types.CipherSuiteID17}),
		func(b *library.BMC) { b.Info.FirmwareMajor = notAvailable })
	d := device(t, Options{Address: address})
	power(t, d, fence.PowerOn)
	if err := chassis.SetPower(t.Context(), false); err != nil {
		t.Fatal(err)
	}
	if got, err := d.Status(t.Context(), shot); got != fence.PowerUnknown || !errors.Is(err, ErrStarting) {
		t.Errorf("power is %v (%v)", got, err)
	}
}

// The network gives up a moment before the context says that its time is over.
func TestADialThatTookTheRestOfTheTimeIsNoAnswer(t *testing.T) {
	ctx, cancel := context.WithDeadline(t.Context(), time.Now().Add(-time.Second))
	defer cancel()
	_, err := (&net.Dialer{}).DialContext(ctx, "udp", "127.0.0.1:623")
	if err == nil || !timedOut(err) {
		t.Errorf("%v", err)
	}
}

// OpenBMC stays "not available" once one of its services has failed.
func TestBMCThatIsNeverAvailableProvesItsOwnPowerOff(t *testing.T) {
	address, _, _ := serve(t, "127.0.0.1:0", library.WithCipherSuites([]types.CipherSuiteID{types.CipherSuiteID17}),
		func(b *library.BMC) { b.Info.FirmwareMajor = 0x80 })
	d := device(t, Options{Address: address})
	if fence.Warning(t.Context(), plan(d, answered), fence.Health{Level: 1, Device: d.Name(), Power: fence.PowerOn}) == "" {
		t.Error("no warning")
	}
	if res := run(t, d); res.Outcome != fence.Off {
		t.Errorf("a running machine: %+v", res)
	}
	if res := run(t, d); !errors.Is(res.Err, ErrStarting) {
		t.Errorf("a machine that is off already: %+v", res)
	}
}

// The BMC refuses suite 17, and the proposal of suite 3 is lost.
func TestASuiteThatWasNotRefusedIsNotBlamed(t *testing.T) {
	t.Parallel()
	address := relay(t, simulated(t).Addr(), func(toBMC bool, datagram []byte) bool {
		algorithm, is := openSession(datagram)
		return toBMC && is && algorithm != byte(types.AuthAlg_HMAC_SHA256)
	})
	_, err := device(t, Options{Address: address, Timeout: lossy}).Status(t.Context(), shot)
	if !errors.Is(err, ErrUnreachable) || errors.Is(err, ErrCipher) {
		t.Errorf("got %v", err)
	}
}
