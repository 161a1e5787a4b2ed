package ipmi

import (
	"errors"
	"net"
	"slices"
	"sync/atomic"
	"testing"

	"github.com/solevip/solevip/fence"
	"github.com/solevip/solevip/test/kit/bmc"
)

// relay passes datagrams between a device and its BMC, but for those that are to be lost.
func relay(t *testing.T, bmc string, lost func(toBMC bool, datagram []byte) bool) string {
	t.Helper()
	near := must(net.ListenPacket("udp", "127.0.0.1:0"))
	far := must(net.Dial("udp", bmc))
	t.Cleanup(func() { near.Close(); far.Close() })
	var device atomic.Pointer[net.Addr] // whose socket changes with each session
	go func() {                         // there
		buffer := make([]byte, 4096)
		for {
			n, from, err := near.ReadFrom(buffer)
			if err != nil {
				return
			}
			device.Store(&from)
			if !lost(true, buffer[:n]) {
				far.Write(buffer[:n])
			}
		}
	}()
	go func() { // and back
		buffer := make([]byte, 4096)
		for {
			n, err := far.Read(buffer)
			if errors.Is(err, net.ErrClosed) {
				return
			}
			if to := device.Load(); err == nil && to != nil && !lost(false, buffer[:n]) {
				near.WriteTo(buffer[:n], *to)
			}
		}
	}()
	return near.LocalAddr().String()
}

// losing loses the first answer after a power command.
func losing(t *testing.T, b *bmc.BMC) string {
	done := false
	return relay(t, b.Addr(), func(toBMC bool, _ []byte) bool {
		if told, _ := b.Commands(); toBMC || done || len(told) == 0 {
			return false
		}
		done = true
		return true
	})
}

func TestOrderWhoseAnswerIsLostIsNotGivenTwice(t *testing.T) {
	t.Parallel()
	b := simulated(t)
	d := device(t, Options{Address: losing(t, b), Ciphers: []int{3}, Timeout: lossy})
	if err := d.Off(t.Context(), shot); err != nil {
		t.Errorf("off: %v", err)
	}
	if told := must(b.Commands()); !slices.Equal(told, []string{"set power 0"}) {
		t.Errorf("the BMC was told %q", told)
	}
}

// The answer is lost, the power is still on, and the right to shoot is gone: a command that was to
// be repeated isn't.
func TestOrderIsNotRepeatedWithoutTheRight(t *testing.T) {
	t.Parallel()
	b := simulated(t)
	if err := b.Stuck(true); err != nil {
		t.Fatal(err)
	}
	d := device(t, Options{Address: losing(t, b), Ciphers: []int{3}, Timeout: lossy})
	s := shot.WithGuard(func() error {
		if len(must(b.Commands())) > 0 {
			return errors.New("epoch 43 is another's")
		}
		return nil
	})
	if err := d.Off(t.Context(), s); !errors.Is(err, fence.ErrRevoked) {
		t.Errorf("off: %v", err)
	}
	if told := must(b.Commands()); len(told) != 1 {
		t.Errorf("the BMC was told %q", told)
	}
}

// A busy BMC answers a datagram only after it was sent again, and so answers twice.
func TestLateAnswerDoesNotSpoilTheLogin(t *testing.T) {
	t.Parallel()
	for late, name := range []string{"capabilities", "open session", "RAKP 1"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			b, sent := simulated(t), 0
			address := relay(t, b.Addr(), func(toBMC bool, _ []byte) bool {
				if !toBMC {
					return false
				}
				var err error
				switch sent++; sent - 1 {
				case late:
					err = b.Freeze()
				case late + 1:
					err = b.Thaw()
				}
				return err != nil
			})
			power(t, device(t, Options{Address: address, Ciphers: []int{3}, Timeout: lossy}), fence.PowerOn)
		})
	}
}
