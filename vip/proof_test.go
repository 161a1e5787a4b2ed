package vip

import (
	"regexp"
	"strconv"
	"testing"
	"time"

	"github.com/solevip/solevip/test/kit/tier"
	"github.com/solevip/solevip/vip/internal/guard"
)

// watchedClock calls look after each reading that the Kernel takes, and before it has it.
type watchedClock struct {
	s     *stage
	check func(reading int) // nil: not watched
	read  int
}

func (c *watchedClock) now() time.Duration {
	now := c.s.now()
	if c.check != nil {
		c.read++
		c.check(c.read)
	}
	return now
}

// The kernel or this process may take its time anywhere in Bind. If the guard would close too late for that, it is noticed,
// and the guard is armed anew.
func TestGuardThatWasArmedTooLateIsArmedAnew(t *testing.T) {
	tier.Lab(t)
	t.Parallel()
	const pause = mostSlack + 100*time.Millisecond
	s := newStage(t)
	clock := &watchedClock{s: s}
	k := s.kernel(func(o *Options) { o.Clock = clock.now })
	for reading := 1; ; reading++ {
		if err := k.Unbind("db"); err != nil {
			t.Fatal(err)
		}
		k.timing.slack = leastSlack
		permit := s.permit("db", time.Minute)
		clock.read, clock.check = 0, func(read int) {
			if read == reading {
				<-time.After(pause)
			}
		}
		err := k.Bind(permit)
		clock.check = nil
		if clock.read < reading {
			t.Logf("Bind reads the clock %d times", clock.read)
			return
		}
		now := s.now()
		open := s.group(k, "db").Addresses[0].Open // 0 if Bind failed, as it may on a busy machine
		if late := now + open - permit.Until(); late > guard.Jitter {
			t.Errorf("held up after reading %d: the guard closes %v after the permit's end (Bind: %v)", reading, late, err)
		}
	}
}

// On a busy machine with many addresses, every attempt may take longer than mostSlack.
func TestGuardOpensAlthoughEveryAttemptIsSlow(t *testing.T) {
	tier.Lab(t)
	t.Parallel()
	s := newStage(t)
	clock := &watchedClock{s: s}
	k := s.kernel(func(o *Options) { o.Clock = clock.now })
	permit := s.permit("db", time.Minute)
	clock.check = func(int) { <-time.After(mostSlack * 6 / 10) } // twice between the choice of a timeout and its commit
	err := k.Bind(permit)
	clock.check = nil
	if err != nil {
		t.Fatal(err)
	}
	now := s.now()
	if open := s.group(k, "db").Addresses[0].Open; open <= 0 || now+open > permit.Until()+guard.Jitter {
		t.Errorf("the guard is open for %v, and the permit has %v left", open, permit.Until()-now)
	}
}

func TestSlackOfRetriesDoesNotUseUpAShortPermit(t *testing.T) {
	tier.Lab(t)
	t.Parallel()
	s := newStage(t)
	k := s.kernel()
	k.timing.slack = mostRetrySlack
	if err := k.Bind(s.permit("db", mostRetrySlack)); err != nil {
		t.Fatal(err)
	}
}

// Something takes away what opened the guard, before it is read back. Then no address may have come to its link, not even for a moment.
func TestNoAddressIsThereBeforeItsGuardIsReadBack(t *testing.T) {
	tier.Lab(t)
	t.Parallel()
	s := newStage(t)
	clock := &watchedClock{s: s}
	k := s.kernel(shared, func(o *Options) { o.Clock = clock.now })
	clock.check = func(read int) {
		if s.has(vip4) || s.has(vip6) {
			t.Errorf("at reading %d of the clock an address is on its link", read)
		}
		s.onNode("nft", "flush set inet solevip_test live4; flush set inet solevip_test live6; flush set arp solevip_test live4")
	}
	err := k.Bind(s.permit("db", time.Minute))
	clock.check = nil
	if err == nil {
		t.Error("Bind says that all is well")
	}
	if s.has(vip4) || s.has(vip6) {
		t.Error("an address is on its link")
	}
	s.bind(k, "db", time.Minute)
	if !s.has(vip4) || !s.has(vip6) {
		t.Error("an address is missing when nothing is in the way any more")
	}
}

// A daemon that is started with a shorter ttl than the one before has the kernel go by it at once.
func TestAdoptedGroupIsHeldToAShorterPermit(t *testing.T) {
	tier.Lab(t)
	t.Parallel()
	s := newStage(t)
	earlier := s.kernel()
	s.bind(earlier, "db", time.Minute)
	earlier.disconnect()
	k := s.kernel()
	if err := k.Sweep([]string{"db"}); err != nil {
		t.Fatal(err)
	}
	s.bind(k, "db", 30*time.Second)
	for _, a := range s.group(k, "db").Addresses {
		if !a.Present || a.Open == 0 || a.Open > 30*time.Second {
			t.Errorf("%v: on its link %v, let through for %v", a.Address.IP(), a.Present, a.Open)
		}
	}
	lifetimes := regexp.MustCompile(`valid_lft (\d+)sec`).FindAllStringSubmatch(s.run("ip", "-n", s.node, "addr", "show", "dev", "wire"), -1)
	for _, l := range lifetimes {
		if seconds, _ := strconv.Atoi(l[1]); seconds > 31 {
			t.Errorf("an address has %d s to live", seconds)
		}
	}
	if len(lifetimes) != 2 {
		t.Errorf("%d addresses have an end, want 2", len(lifetimes))
	}
}
