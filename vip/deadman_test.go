package vip

import (
	"errors"
	"net"
	"net/netip"
	"testing"
	"time"

	"github.com/solevip/solevip/test/kit/tier"
	"github.com/solevip/solevip/vip/internal/guard"
)

func interfaceIndex(t testing.TB) int {
	wire, err := net.InterfaceByName("wire")
	if err != nil {
		t.Error(err)
		return 0
	}
	return wire.Index
}

// The kernel ends a permit when nobody is left to do it: the daemon does nothing more, or is gone with its sockets, as
// SIGKILL leaves it.
func TestPermitEndsByItself(t *testing.T) {
	tier.Lab(t)
	t.Parallel()
	for name, leave := range map[string]func(*Kernel){
		"daemon hangs": func(*Kernel) {},
		"daemon dies":  func(k *Kernel) { k.disconnect() },
	} {
		for _, addr := range []netip.Addr{vip4, vip6} {
			t.Run(name+", "+addr.String(), func(t *testing.T) {
				t.Parallel()
				inTime(t, 1500*time.Millisecond, func(lifetime time.Duration) error {
					s := newStage(t)
					k := s.kernel()
					p := s.probe(addr)
					until := s.bind(k, "db", lifetime).Until()
					answers := func() bool { r, e := p.answers(); return r > 0 && e > 0 }
					within(t, patience, "an answer, or the permit's end", func() bool { return answers() || s.now() > until })
					leave(k)
					left := s.now()

					lingered := false
					within(t, tier.Limit(lifetime+3500*time.Millisecond), "the address is off the link", func() bool {
						over, on := s.now() > until, s.has(addr)
						lingered = lingered || on && over
						return !on
					})
					p.outlast(until)
					p.halt()
					t.Logf("last answer %v before the deadline", until-p.last())
					if late := p.last() - until; late > 0 {
						t.Errorf("answered %v after the permit's end", late)
					}
					if !answers() || left > until {
						return errors.New("the address didn't answer before the daemon left")
					}
					if early := until - p.silentBy(); early > 250*time.Millisecond {
						t.Errorf("silent %v before the permit's end", early)
					}
					if !lingered {
						return errors.New("address was off the link at the permit's end: the guard had nothing to prove")
					}
					return nil
				})
			})
		}
	}
}

// A permit that is renewed in time costs no client a packet.
func TestExtensionLosesNothing(t *testing.T) {
	tier.Lab(t)
	t.Parallel()
	for _, addr := range []netip.Addr{vip4, vip6} {
		t.Run(addr.String(), func(t *testing.T) {
			t.Parallel()
			inTime(t, time.Second, func(lifetime time.Duration) error {
				s := newStage(t)
				k := s.kernel()
				s.bind(k, "db", time.Minute)
				p := s.probe(addr)
				defer p.halt()
				within(t, patience, "the address answers", func() bool { _, e := p.answers(); return e > 0 })
				from, until, timely := s.now(), s.now()+lifetime, true
				renew := func(lifetime time.Duration) {
					next := s.bind(k, "db", lifetime).Until()
					until, timely = next, timely && s.now() < until-mostSlack-guard.Jitter
				}
				ticker := time.NewTicker(100 * time.Millisecond)
				defer ticker.Stop()
				for sent := 0; timely && (s.now() < from+2*lifetime || sent < 500); _, sent = p.lost(from, s.now()) {
					renew(lifetime)
					<-ticker.C
				}
				renew(time.Minute)
				if k.timing.lateness > 0 {
					t.Errorf("armed %v beyond the permit", k.timing.lateness)
				}
				if !timely {
					return errors.New("a renewal came too late")
				}
				p.losesNothing(from)
				return nil
			})
		})
	}
}

// frozenClock is a clock whose n-th reading, once armed, comes back only when the permit is over: the process was
// stopped between reading the clock and acting on it.
type frozenClock struct {
	s     *stage
	until time.Duration
	left  int // readings before the freeze; negative: not armed
}

func (c *frozenClock) now() time.Duration {
	read := c.s.now()
	if c.left == 0 {
		thaw := time.NewTicker(time.Millisecond)
		defer thaw.Stop()
		for c.s.now() < c.until+20*time.Millisecond {
			<-thaw.C
		}
	}
	c.left--
	return read
}

// A daemon that was frozen anywhere in Bind and thaws after its permit's end brings nothing up and reopens nothing.
func TestThawedBindOpensNothing(t *testing.T) {
	tier.Lab(t)
	t.Parallel()
	for _, up := range []bool{false, true} {
		name := map[bool]string{false: "first bind", true: "extension"}[up]
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := newStage(t)
			clock := &frozenClock{s: s, left: -1}
			k := s.kernel(func(o *Options) { o.Clock = clock.now })
			p := s.probe(vip4)
			succeeded := 0
			for readings := range 12 {
				if err := k.Unbind("db"); err != nil {
					t.Fatal(err)
				}
				if up {
					s.bind(k, "db", 300*time.Millisecond)
				}
				k.timing.slack = mostSlack / 2 // or a busy machine arms the guard late, and nobody is there to notice
				permit := s.permit("db", 400*time.Millisecond)
				clock.until, clock.left = permit.Until(), readings
				err := k.Bind(permit)
				froze := clock.left < 0 && s.now() > permit.Until()
				clock.left = -1
				if !froze {
					t.Logf("Bind reads the clock %d times", readings)
					if succeeded > 1 {
						t.Errorf("Bind succeeded after %d different freezes", succeeded)
					}
					return
				}
				if err == nil {
					succeeded++ // frozen after its last look at the clock: all was done in time
				}
				if err != nil && !up && s.has(vip4) {
					t.Errorf("frozen at reading %d: the address is on its link (Bind: %v)", readings, err)
				}
				end := s.now() + 30*time.Millisecond
				within(t, patience, "probes after the thaw", func() bool { return p.sentUntil() > end })
				if last := p.last(); last > permit.Until() {
					t.Errorf("frozen at reading %d: answered %v after the permit's end (Bind: %v)", readings, last-permit.Until(), err)
				}
			}
			t.Error("Bind reads the clock more often than this test freezes it")
		})
	}
}

// A daemon that is frozen, or dead, doesn't see that somebody takes the guard away. Where a table has no owner (before Linux 6.9)
// what ends the permit then is the addresses' own lifetime: late, as docs/safety.md says, but it does.
func TestLifetimeIsWhatAFlushedGuardLeaves(t *testing.T) {
	tier.Lab(t)
	t.Parallel()
	for _, addr := range []netip.Addr{vip4, vip6} {
		t.Run(addr.String(), func(t *testing.T) {
			t.Parallel()
			inTime(t, 1300*time.Millisecond, func(lifetime time.Duration) error {
				s := newStage(t)
				k := s.kernel(shared)
				p := s.probe(addr)
				until := s.bind(k, "db", lifetime).Until()
				s.onNode("nft", "flush", "ruleset")
				within(t, patience, "the address is off the link", func() bool { return !s.has(addr) })
				p.halt()
				late := p.last() - until
				t.Logf("answered until %v after the permit's end", late)
				if late > tier.Limit(2*time.Second) {
					t.Error("want up to 2 s")
				}
				if late <= 0 {
					return errors.New("no answer after the permit's end: the lifetime had nothing to prove")
				}
				return nil
			})
		})
	}
}

// Where it has one, nobody can.
func TestFrozenDaemonsGuardCannotBeFlushed(t *testing.T) {
	tier.Lab(t)
	t.Parallel()
	s := newStage(t)
	k := s.kernel()
	if !k.guard.Owned() {
		tier.Skip(t, tier.Inapplicable, "needs tables with an owner that persist: Linux 6.9")
	}
	p := s.probe(vip4)
	until := s.bind(k, "db", time.Second).Until()
	s.onNode("sh", "-c", "nft flush ruleset; true")
	within(t, patience, "the address is off the link", func() bool { return !s.has(vip4) })
	p.halt()
	if late := p.last() - until; late > 0 {
		t.Errorf("answered %v after the permit's end", late)
	}
}
