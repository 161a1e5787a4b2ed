package vrrp

import (
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"
	"time"
)

// trait is what routers of one virtual router have to agree on.
type trait uint8

const (
	mode trait = iota
	version
	auth
	interval
	firstAddress
	addresses
	traits
)

// fit reports whether an advert is for this virtual router at all (RFC 9568 section 7.1, RFC 3768 section 7.1), and takes
// note of what its sender is configured otherwise. Other addresses than ours, and another interval in version 3, which
// the active router's adverts settle, are worth a word only. What comes behind a trait that is fatal can't be compared.
func (m *Machine) fit(e Heard) bool {
	if e.Advert.VRID != m.cfg.VRID {
		m.alarm(otherRouter, e.From, "discarded an advert of %v for virtual router %d, which is not ours", e.From, e.Advert.VRID)
		return false
	}
	for t := range traits {
		differs, fatal := m.compare(t, e)
		if differs != "" && fatal {
			differs += "; its adverts are discarded"
		}
		m.note(t, e, differs)
		if differs != "" && fatal {
			return false
		}
	}
	return true
}

// Takes reports whether an advert is for this virtual router, and isn't discarded.
func (m *Machine) Takes(e Heard) bool {
	if e.Advert.VRID != m.cfg.VRID {
		return false
	}
	for t := range traits {
		if differs, fatal := m.compare(t, e); differs != "" && fatal {
			return false
		}
	}
	return true
}

// compare says how an advert differs from ours in a trait, with both sides' values; "": it doesn't.
func (m *Machine) compare(t trait, e Heard) (differs string, fatal bool) {
	a, c := e.Advert, m.cfg
	both := func(what string, theirs, ours any) string {
		return fmt.Sprintf("%s is %v there and %v here", what, theirs, ours)
	}
	switch {
	case t == mode && e.OtherMode:
		return both("the mode", modeOf(!c.Unicast), modeOf(c.Unicast)), true
	case t == version && a.Version != c.Version:
		return both("the version", a.Version, c.Version), true
	case t == auth && a.Auth != c.Auth && a.Auth.Type == c.Auth.Type:
		return "the password there is not the one here", true // neither is told
	case t == auth && a.Auth != c.Auth:
		return both("authentication", a.Auth, c.Auth), true
	case t == interval && a.Interval != c.Interval && c.Version == V2:
		return both("the interval", a.Interval, c.Interval) + ", and in VRRPv2 they have to agree", true
	case t == interval && a.Interval != c.Interval:
		return both("the interval", a.Interval, c.Interval) + "; the active router's interval is used", false
	case t == firstAddress && !c.AnyFirst && !a.LinkLocalFirst():
		return fmt.Sprintf("the first address there is %v, which is not link-local (RFC 9568 section 5.2.9)", a.Addresses[0]), true
	case t == addresses && !sameAddresses(a.Addresses, c.Addresses):
		return "the addresses differ: " + onlyIn("there", a.Addresses, c.Addresses) + "; " + onlyIn("here", c.Addresses, a.Addresses), false
	}
	return "", false
}

func modeOf(unicast bool) string {
	if unicast {
		return "unicast"
	}
	return "multicast"
}

func sameAddresses(a, b []netip.Addr) bool {
	if slices.Equal(a, b) {
		return true
	}
	a, b = slices.Clone(a), slices.Clone(b)
	slices.SortFunc(a, netip.Addr.Compare)
	slices.SortFunc(b, netip.Addr.Compare)
	return slices.Equal(a, b)
}

// onlyIn lists what one side has and the other hasn't.
func onlyIn(side string, have, other []netip.Addr) string {
	const most = 4
	var only []string
	for _, a := range have {
		if !slices.Contains(other, a) {
			only = append(only, a.String())
		}
	}
	if n := len(only); n > most {
		only = append(only[:most], fmt.Sprintf("and %d more", n-most))
	}
	if len(only) == 0 {
		only = []string{"none"}
	}
	return "only " + side + " " + strings.Join(only, " ")
}

// A mismatch is told when it begins and when it ends, and at most once a minute. It ends with an advert that agrees, or
// when its sender isn't heard any more.

type mismatchOf struct {
	trait trait
	from  netip.Addr
}

type mismatch struct {
	text  string
	told  bool
	until time.Duration // it counts as over when nothing is heard by then
}

const (
	mismatchLasts  = time.Minute
	mismatchesKept = 16 // sources are anybody's to invent: of more, nothing is said
)

// note keeps how a router differs from us in a trait.
func (m *Machine) note(t trait, e Heard, differs string) {
	k := mismatchOf{t, e.From}
	x, known := m.mismatches[k]
	at, told := m.toldAt[k]
	switch {
	case differs == "" && known:
		m.end(k, x)
	case differs == "" || !known && len(m.mismatches) >= mismatchesKept || !told && len(m.toldAt) >= mismatchesKept:
	default:
		text := fmt.Sprintf("%v: %s", e.From, differs)
		news := !x.told || x.text != text
		x.text, x.until = text, m.now+max(mismatchLasts, 3*e.Advert.Interval)
		if news && (!told || m.now >= at+alarmEvery) {
			x.told, m.toldAt[k] = true, m.now
			m.do(Mismatch{Text: text})
		}
		m.mismatches[k] = x
	}
}

func (m *Machine) end(k mismatchOf, x mismatch) {
	delete(m.mismatches, k)
	if x.told {
		m.do(Mismatch{Text: x.text, Over: true})
	}
}

// forget ends mismatches with routers that are silent, and lets others be told again.
func (m *Machine) forget() {
	if m.now < m.forgotAt+time.Second || len(m.mismatches)+len(m.toldAt) == 0 {
		return
	}
	m.forgotAt = m.now
	for _, k := range slices.SortedFunc(maps.Keys(m.mismatches), mismatchOf.compare) {
		if x := m.mismatches[k]; m.now >= x.until {
			m.end(k, x)
		}
	}
	for k, at := range m.toldAt {
		if _, lasts := m.mismatches[k]; !lasts && m.now >= at+alarmEvery {
			delete(m.toldAt, k)
		}
	}
}

func (k mismatchOf) compare(o mismatchOf) int {
	if c := k.from.Compare(o.from); c != 0 {
		return c
	}
	return int(k.trait) - int(o.trait)
}

// Mismatches are those that last, in words.
func (m *Machine) Mismatches(now time.Duration) []string {
	var out []string
	for _, k := range slices.SortedFunc(maps.Keys(m.mismatches), mismatchOf.compare) {
		if x := m.mismatches[k]; now < x.until {
			out = append(out, x.text)
		}
	}
	return out
}
