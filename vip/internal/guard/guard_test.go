package guard

import (
	"errors"
	"log/slog"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/solevip/solevip/test/kit/nstest"
	"github.com/solevip/solevip/test/kit/tier"
	"github.com/solevip/solevip/vip/internal/subject"
)

// These tests cover the guard's state. Package vip tests its rules with real packets.

var (
	four     = subject.Key{Addr: netip.MustParseAddr("10.99.0.100")}
	six      = subject.Key{Addr: netip.MustParseAddr("fd99::100")}
	allKinds = []subject.Key{four, six, subject.Of(netip.MustParseAddr("fe80::100"), "wire"), {Link: "vrrp.50"}}
)

func start(t *testing.T, own bool, guarded ...subject.Key) (g *Guard, adopted bool) {
	t.Helper()
	began := time.Now()
	o := Options{Table: "solevip_test", Own: own, Clock: func() time.Duration { return time.Since(began) }, Log: slog.New(slog.DiscardHandler)}
	g = nstest.Open(t, func() (*Guard, error) { return Dial(o) })
	return g, nstest.Must(g.Start(Plan{Guarded: guarded}, func() bool { return true }))
}

func TestALateRenewalOpensNothing(t *testing.T) {
	nstest.Enter(t)
	g, _ := start(t, true, allKinds...)
	nstest.Check(t, g.Arm(Entries(allKinds, time.Hour, false)))
	nstest.Check(t, g.Shut(allKinds[:1]))
	if err := g.Arm(Entries(allKinds, 2*time.Hour, true)); !errors.Is(err, ErrGone) {
		t.Errorf("got %v, want ErrGone", err)
	}
	live := nstest.Must(g.ReadBack())
	if open, all := live.Span(allKinds[1:]...); !all || open.Last > time.Hour || len(live) != len(allKinds)-1 {
		t.Errorf("the failed transaction changed something: %v", live)
	}
}

// Dissolving the pool takes time, so the entries that caused it must not be used.
func TestRenewingPartOfThePoolDissolvesItAndAsksForNewEntries(t *testing.T) {
	nstest.Enter(t)
	var members []subject.Key
	for a := four.Addr; len(members) < minPool; a = a.Next() {
		members = append(members, subject.Key{Addr: a})
	}
	g, _ := start(t, true, members...)
	if !g.Owned() {
		tier.Skip(t, tier.Inapplicable, "a pool needs Linux 6.9")
	}
	nstest.Check(t, g.Arm(Entries(members, time.Hour, false)))
	nstest.Check(t, g.Arm(Entries(members, time.Hour, true)))
	part := Entries(members[:1], 2*time.Hour, true)
	if err := g.Arm(part); !errors.Is(err, errDissolved) {
		t.Fatalf("got %v, want %v", err, errDissolved)
	}
	if open, all := nstest.Must(g.ReadBack()).Span(members...); !all || open.Last > time.Hour {
		t.Errorf("all members are live: %v, for up to %v", all, open.Last)
	}
	nstest.Check(t, g.Arm(part))
}

func TestAnAlteredHoldIsNoticedAndRepaired(t *testing.T) {
	const chain = " chain inet solevip_test hold_80"
	nstest.Enter(t)
	g, _ := start(t, false, four)
	nstest.Check(t, g.Ports().Hold(80, []netip.Addr{four.Addr}))
	// Hold has recorded the chain for the first round, and Install for the second.
	for _, change := range []string{"nft flush" + chain, "nft flush" + chain + "; nft delete" + chain} {
		nstest.Run(t, change)
		nstest.Check(t, g.Ports().Hold(81, []netip.Addr{four.Addr}))
		if nstest.Must(g.Check()) {
			t.Errorf("%s: not noticed", change)
		}
		nstest.Check(t, g.Install())
		if got := nstest.Run(t, "nft list"+chain); !strings.Contains(got, "drop") {
			t.Errorf("%s: repaired as\n%s", change, got)
		}
	}
}

func TestASubjectMustBeLiveInAllItsSets(t *testing.T) {
	nstest.Enter(t)
	g, _ := start(t, false, four)
	nstest.Check(t, g.Arm(Entries([]subject.Key{four}, time.Hour, false)))
	nstest.Run(t, "nft flush set arp solevip_test live4")
	live := nstest.Must(g.ReadBack())
	if _, all := live.Span(four); all || len(live) != 1 {
		t.Errorf("got %v", live)
	}
}

func TestOwnChangesHideNoForeignOne(t *testing.T) {
	addrs := []netip.Addr{four.Addr}
	for name, change := range map[string]func(*Guard) error{
		"arm":     func(g *Guard) error { return g.Arm(Entries(allKinds, time.Hour, false)) },
		"hold":    func(g *Guard) error { return g.Ports().Hold(80, addrs) },
		"release": func(g *Guard) error { return errors.Join(g.Ports().Hold(80, addrs), g.Ports().Release(80)) },
		"refuse":  func(g *Guard) error { return g.Ports().DropSYNs("db", addrs, 80, AllSenders) },
		"pass": func(g *Guard) error {
			defer g.Ports().PassSYNs("db")
			return g.Ports().DropSYNs("db", addrs, 80, AllSenders)
		},
	} {
		t.Run(name, func(t *testing.T) {
			nstest.Enter(t)
			g, _ := start(t, false, allKinds...)
			for _, chain := range []string{"inet solevip_test input", "arp solevip_test input", "inet solevip_test translatedout"} {
				if err := change(g); err != nil || !nstest.Must(g.Check()) {
					t.Fatalf("the guard's own change counts as foreign (%v)", err)
				}
				nstest.Run(t, "nft flush chain "+chain)
				if err := change(g); err != nil || nstest.Must(g.Check()) {
					t.Fatalf("the flush of %s is not noticed (%v)", chain, err)
				}
				nstest.Check(t, g.Install())
			}
		})
	}
}

func TestTheNextProcessAdoptsElementsHoldsAndFormerAddresses(t *testing.T) {
	nstest.Enter(t)
	earlier, _ := start(t, true, four, six)
	nstest.Check(t, earlier.Arm(Entries([]subject.Key{four}, time.Hour, false)))
	nstest.Check(t, errors.Join(earlier.Ports().Hold(80, []netip.Addr{four.Addr}), earlier.Close()))

	g, adopted := start(t, true, four, subject.Key{Link: "vrrp.50"})
	_, live := nstest.Must(g.ReadBack()).Span(four)
	held, _ := g.Ports().Held(80)
	if !adopted || !live || len(held) != 2 || !slices.Equal(g.Former(), []subject.Key{six}) {
		t.Errorf("adopted %v, live %v, held %v, former %v", adopted, live, held, g.Former())
	}
	guarded := func() bool {
		return strings.Contains(nstest.Run(t, "nft list set inet solevip_test guarded6"), six.Addr.String())
	}
	if before, err, after := guarded(), g.ForgetFormer(), guarded(); !before || err != nil || after {
		t.Errorf("the former address is guarded before: %v, and after: %v (%v)", before, after, err)
	}
}

func TestInstallReplacesASavedCopy(t *testing.T) {
	nstest.Enter(t)
	g, _ := start(t, false, allKinds...)
	nstest.Check(t, g.Arm(Entries(allKinds, time.Hour, false)))
	nstest.Run(t, `saved=$(nft list ruleset); nft flush ruleset; echo "$saved" | nft -f -`)
	if !nstest.Must(g.isCopy()) || nstest.Must(g.Check()) {
		t.Fatal("the copy is not noticed")
	}
	nstest.Check(t, g.Install())
	if live := nstest.Must(g.ReadBack()); nstest.Must(g.isCopy()) || len(live) > 0 {
		t.Errorf("the copy is still there, or these are live: %v", live)
	}
}
