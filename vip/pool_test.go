package vip

import (
	"errors"
	"maps"
	"math/rand/v2"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/nftables"
	"golang.org/x/sys/unix"

	"github.com/solevip/solevip/arbiter/claim"
	"github.com/solevip/solevip/test/kit/tier"
	"github.com/solevip/solevip/vip/internal/guard"
	"github.com/solevip/solevip/vip/internal/subject"
)

// twoCrowds is the usual group "db", and two of many addresses each.
func twoCrowds(o *Options) {
	crowd(o)
	all, few := o.Addresses["db"], len(addrs["db"])
	o.Addresses = map[string][]Address{"db": all[:few:few], "a": all[few : few+many], "b": all[few+many:]}
}

// bindAll binds groups until the same instant, as a renewal does.
func (s *stage) bindAll(k *Kernel, lifetime time.Duration, groups ...string) (until time.Duration) {
	s.t.Helper()
	until, err := s.tryBindAll(k, lifetime, groups...)
	s.must(err)
	return until
}

func (s *stage) tryBindAll(k *Kernel, lifetime time.Duration, groups ...string) (until time.Duration, err error) {
	var permits []claim.Permit
	now := s.now()
	for _, g := range groups {
		permits = append(permits, permitFrom(s.t, g, now, lifetime))
	}
	return permits[0].Until(), k.Bind(permits...)
}

// pooled has all groups of twoCrowds up, and in the pool.
func (s *stage) pooled(k *Kernel, lifetime time.Duration) (until time.Duration) {
	s.t.Helper()
	if !k.guard.Owned() {
		tier.Skip(s.t, tier.Inapplicable, "a pool needs Linux 6.9")
	}
	for try := 1; ; try++ {
		s.bindAll(k, time.Minute, "db", "a", "b")
		s.bindAll(k, time.Minute, "db", "a", "b")
		var err error
		if until, err = s.tryBindAll(k, lifetime, "db", "a", "b"); try == bindTries || !s.usedUp(until, err) {
			s.must(err)
			break
		}
	}
	if members := s.poolSize(); members < len(k.groups.byAddress) {
		s.t.Fatalf("%d of %d addresses are in the pool", members, len(k.groups.byAddress))
	}
	return until
}

// endsBy checks that the guard lets a group through no longer than until, and reports whether it does at all.
func (s *stage) endsBy(k *Kernel, group string, until time.Duration) (open bool) {
	s.t.Helper()
	now, open := s.now(), true
	check := func(addr netip.Addr, left time.Duration) {
		s.t.Helper()
		if late := now + left - until; left > 0 && late > guard.Jitter {
			s.t.Fatalf("%v of %s is let through for %v too long", addr, group, late)
		}
		open = open && left > 0
	}
	// The guard caches the pool's members, so the kernel's sets are checked too.
	four := []timeouts{s.live(inetTable, "4"), s.live(arpTable, "4")}
	six := []timeouts{s.live(inetTable, "6", "6local"), s.live(inetTable, "target", "targetlocal")}
	for _, a := range s.group(k, group).Addresses {
		addr, sets := a.Address.IP(), four
		if addr.Is6() {
			sets = six
		}
		check(addr, a.Open)
		for _, set := range sets {
			check(addr, set[addr])
		}
	}
	return open
}

var (
	inetTable = &nftables.Table{Name: "solevip_test", Family: nftables.TableFamilyINet}
	arpTable  = &nftables.Table{Name: "solevip_test", Family: nftables.TableFamilyARP}
)

// timeouts holds the time that each address has left.
type timeouts map[netip.Addr]time.Duration

// elements reads a set without the help of package guard. A missing set is empty.
func (s *stage) elements(table *nftables.Table, name string) (all timeouts) {
	if s.nft == nil {
		s.nft = must(nftables.New(nftables.AsLasting(), nftables.WithNetNSFd(int(s.nodeFile))))
		s.t.Cleanup(func() { s.nft.CloseLasting() })
	}
	within(s.t, patience, "a dump that no resize disturbs", func() bool {
		list, err := s.nft.GetSetElements(&nftables.Set{Table: table, Name: name})
		if err != nil && !strings.Contains(err.Error(), unix.ENOENT.Error()) { // it is not wrapped
			s.t.Fatal(err)
		}
		all = timeouts{}
		for _, e := range list {
			addr, _ := netip.AddrFromSlice(e.Key[max(0, len(e.Key)-16):]) // after a link's name
			all[addr] = e.Expires
		}
		return len(all) == len(list)
	})
	return all
}

func (s *stage) timerLeft(table *nftables.Table) time.Duration {
	return s.elements(table, "timer")[netip.IPv4Unspecified()]
}

func (s *stage) poolSize() (members int) {
	for _, set := range []string{"pooled4", "pooled6", "pooled6local"} {
		members += len(s.elements(inetTable, set))
	}
	return members
}

// live returns how long addresses pass, by their own elements or by the pool's timer.
func (s *stage) live(table *nftables.Table, kinds ...string) timeouts {
	all, timer := timeouts{}, s.timerLeft(table)
	for _, kind := range kinds {
		maps.Copy(all, s.elements(table, "live"+kind))
		for addr := range s.elements(table, "pooled"+kind) {
			all[addr] = max(all[addr], timer)
		}
	}
	return all
}

// A member answers until its own permit ends, and no longer, whatever happens to the others.
func TestAMemberEndsWithItsOwnPermit(t *testing.T) {
	tier.Lab(t)
	t.Parallel()
	for name, then := range map[string]func(*stage, *Kernel){
		"daemon dies":            func(_ *stage, k *Kernel) { k.disconnect() },
		"successor hangs":        func(s *stage, k *Kernel) { k.disconnect(); s.kernel(twoCrowds) },
		"the others are renewed": func(s *stage, k *Kernel) { s.bindAll(k, time.Minute, "a", "b"); s.bindAll(k, time.Minute, "a", "b") },
		"the others come back after the end": func(s *stage, k *Kernel) {
			within(s.t, time.Minute, "the timer has ended", func() bool { return s.timerLeft(inetTable)+s.timerLeft(arpTable) == 0 })
			s.bindAll(k, time.Minute, "a", "b")
			s.bindAll(k, time.Minute, "a", "b")
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := newStage(t)
			k := s.kernel(twoCrowds)
			s.pooled(k, time.Minute)
			probes := []*prober{s.probe(vip4), s.probe(vip6)}
			for _, p := range probes {
				within(t, patience, "a member answers", func() bool { r, e := p.answers(); return r > 0 && e > 0 })
			}
			until := s.pooled(k, 1500*time.Millisecond)
			then(s, k)
			for _, p := range probes {
				within(t, time.Minute, "the permit is over for a while", func() bool { return p.sentUntil() > until+500*time.Millisecond })
				p.halt()
				t.Logf("last answer %v before the deadline", until-p.last())
				if p.last() > until {
					t.Errorf("answered %v after the permit's end", p.last()-until)
				}
			}
		})
	}
}

// Whatever is renewed, given up or restarted in whatever order, each group is open for its own permit.
func TestPoolFollowsEveryPermit(t *testing.T) {
	tier.Lab(t)
	t.Parallel()
	s := newStage(t)
	k := s.kernel(twoCrowds)
	end := s.pooled(k, time.Hour)
	until, random, pools := map[string]time.Duration{"db": end, "a": end, "b": end}, rand.New(rand.NewPCG(1, 1)), 0
	for range 120 {
		some := groupNames(until)
		random.Shuffle(3, func(i, j int) { some[i], some[j] = some[j], some[i] })
		some = some[:1+random.IntN(3)]
		var err error
		switch random.IntN(12) {
		case 0:
			err, until[some[0]] = k.Unbind(some[0]), 0
		case 1:
			k.disconnect()
			k = s.kernel(twoCrowds)
			err = k.Sweep(groupNames(until))
		default:
			var permits []claim.Permit
			now, lifetime := s.now(), time.Duration(10+random.IntN(50))*time.Minute
			for i, g := range some {
				if random.IntN(8) == 0 {
					lifetime -= time.Minute
				}
				permits = append(permits, permitFrom(t, g, now, lifetime))
				until[g] = permits[i].Until()
			}
			err = k.Bind(permits...)
		}
		if err != nil {
			t.Fatal(err)
		}
		for g, end := range until {
			if open := s.endsBy(k, g, end); open != (end > 0) {
				t.Fatalf("%s is open: %v, with a permit until %v", g, open, end)
			}
		}
		pools += min(s.poolSize(), 1)
	}
	if pools < 30 {
		t.Errorf("there was a pool after %d steps only", pools)
	}
}

// A process that is held up while it dissolves the pool gives no member more time.
func TestASlowDissolutionAddsNoTime(t *testing.T) {
	tier.Lab(t)
	t.Parallel()
	s := newStage(t)
	clock := &watchedClock{s: s}
	k := s.kernel(twoCrowds, func(o *Options) { o.Clock = clock.now })
	for reading := 1; reading <= 3; reading++ {
		until := s.pooled(k, time.Minute)
		clock.read, clock.check = 0, func(read int) {
			if read == reading {
				<-time.After(2 * mostSlack)
			}
		}
		err := k.guard.DissolvePool()
		if clock.check = nil; err != nil || !s.endsBy(k, "db", until) {
			t.Errorf("held up after reading %d, the group is closed: %v", reading, err)
		}
	}
}

// nft can list the pool's rules, and a release that knows no pool can take over after Close.
func TestPoolCanBeListedAndEndsWithClose(t *testing.T) {
	tier.Lab(t)
	t.Parallel()
	s := newStage(t)
	s.firewall()
	k := s.kernel(virtual, func(o *Options) {
		db := append(o.Addresses["db"], Address{Prefix: netip.PrefixFrom(vipLocal, 64), Interface: "vrrp.50"})
		twoCrowds(o)
		o.Addresses["db"], o.Balanced = db, Balanced{NAT: []netip.Addr{vip4}, Marks: []Mark{{Value: 1, With: vip4}}}
	})
	s.pooled(k, time.Minute)
	out := s.onNode("nft", "list", "ruleset")
	if plain, pooled := strings.Count(out, "!= @live")+strings.Count(out, "!= @open"), strings.Count(out, "!= @timer"); plain != pooled || pooled < 20 {
		t.Errorf("%d rules for the live, and %d for the pool:\n%s", plain, pooled, out)
	}
	live := func() bool {
		return strings.Contains(s.onNode("nft", "list set arp solevip_test live4"), vip4.String())
	}
	if before, err, after := live(), k.Close(), live(); before || err != nil || !after {
		t.Errorf("an element of its own before Close: %v, after it: %v; %v", before, after, err)
	}
}

// A renewal that dissolves the pool counts its time from afterwards: the process may die before it reads back.
func TestTheTimeOfADissolutionIsNotGranted(t *testing.T) {
	tier.Lab(t)
	t.Parallel()
	s := newStage(t)
	k := s.kernel(twoCrowds)
	until := s.pooled(k, time.Minute)
	if err := k.guard.Arm(guard.Entries(k.groups.byName["db"].opened, time.Hour, true)); !errors.Is(err, guard.ErrGone) || !s.endsBy(k, "db", until) {
		t.Errorf("the entries were used, or the group is closed: %v", err)
	}
	if members := s.poolSize(); members > 0 {
		t.Errorf("the pool still has %d members", members)
	}
}

// A release that knows no pool took over after a crash, and serves beside what is left of it.
func TestAStalePoolShutsNothingThatIsLive(t *testing.T) {
	tier.Lab(t)
	t.Parallel()
	s := newStage(t)
	k := s.kernel(twoCrowds)
	s.pooled(k, time.Minute)
	k.disconnect()
	awaitClosed()
	for _, table := range []string{"inet solevip_test", "arp solevip_test"} {
		s.onNode("nft", "flush set "+table+" timer; add element "+table+" live4 { "+vip4.String()+" timeout 1m }")
	}
	if live := must(s.kernel(twoCrowds).guard.ReadBack()); len(live) != 1 || live[subject.Key{Addr: vip4}].First == 0 {
		t.Errorf("let through: %v", live)
	}
}

// A process is held up between the look at its clock and the renewal, and the timer ends meanwhile.
// Another node may have the addresses by then, so the renewal must fail, and open nothing.
func TestALateRenewalDoesNotOpenThePoolAgain(t *testing.T) {
	tier.Lab(t)
	t.Parallel()
	s := newStage(t)
	k := s.kernel(twoCrowds)
	s.pooled(k, 1500*time.Millisecond)
	renewal := guard.Entries(slices.Collect(maps.Keys(k.groups.byAddress)), time.Hour, true)
	within(t, time.Minute, "the timer has ended", func() bool { return s.timerLeft(inetTable)+s.timerLeft(arpTable) == 0 })
	err := k.guard.Arm(renewal)
	if open := must(k.guard.ReadBack()); !errors.Is(err, guard.ErrGone) || len(open) > 0 {
		t.Errorf("%d addresses are let through after the late renewal: %v", len(open), err)
	}
}
