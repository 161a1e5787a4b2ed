package vip

import (
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/solevip/solevip/test/kit/tier"
)

// An address is on its link in the form that was asked for, also after its permit was extended, and on the link that
// is its own.
func TestAddressHasItsForm(t *testing.T) {
	tier.Lab(t)
	t.Parallel()
	s := newStage(t)
	s.onNode("ip", "link", "add", "side", "type", "veth", "peer", "name", "other")
	s.onNode("ip", "link", "set", "side", "up")
	form := map[string][]Address{"db": {
		{Prefix: netip.MustParsePrefix("10.99.0.100/24"), Interface: "wire", Label: "wire:vip", Scope: 253},
		{Prefix: netip.MustParsePrefix("10.98.0.100/24"), Interface: "side", KeepPrefix: true},
		{Prefix: netip.MustParsePrefix("fd99::100/64"), Interface: "wire", Preferred: true},
		{Prefix: netip.MustParsePrefix("fd99::101/64"), Interface: "wire"},
	}}
	k := s.kernel(func(o *Options) { o.Addresses = form })
	for _, try := range []string{"first bind", "extension"} {
		s.bind(k, "db", time.Minute)
		got := s.onNode("ip", "-o", "addr", "show")
		for _, want := range [][]string{
			{"wire ", "inet 10.99.0.100/32 ", "scope link ", "wire:vip"},
			{"side ", "inet 10.98.0.100/24 ", "brd 10.98.0.255 ", "scope global "},
		} {
			if !hasLine(got, "", want...) {
				t.Errorf("%s: no line with %q in\n%s", try, want, got)
			}
		}
		if !hasLine(got, "deprecated", "inet6 fd99::100/128 ") {
			t.Errorf("%s: the preferred address is deprecated:\n%s", try, got)
		}
		if !hasLine(got, "", "inet6 fd99::101/128 ", "deprecated") {
			t.Errorf("%s: the other address is not deprecated:\n%s", try, got)
		}
	}
	if changes := s.reconcile(k); len(changes) > 0 {
		t.Errorf("nothing differs, but Reconcile did %v", changes)
	}
	if err := k.Unbind("db"); err != nil {
		t.Fatal(err)
	}
	if got := s.onNode("ip", "-o", "addr", "show"); hasLine(got, "", "10.98.0.100") || hasLine(got, "", "10.99.0.100") || hasLine(got, "", "fd99::10") {
		t.Errorf("still there:\n%s", got)
	}
}

// hasLine reports whether a line of the text has all the parts, and not the one in without.
func hasLine(text, without string, parts ...string) bool {
	for line := range strings.Lines(text) {
		all := without == "" || !strings.Contains(line, without)
		for _, p := range parts {
			all = all && strings.Contains(line, p)
		}
		if all {
			return true
		}
	}
	return false
}

// A group whose addresses hooks move has nothing on a link, and its permit and routes all the same.
func TestGroupWithoutAnAddress(t *testing.T) {
	tier.Lab(t)
	t.Parallel()
	s := newStage(t)
	k := s.kernel(func(o *Options) {
		o.Addresses = map[string][]Address{"db": {}, "web": addrs["web"]}
		o.Routes = map[string][]Route{"db": {{To: elsewhere4, Via: client4}}}
	})
	has := func() bool { return strings.Contains(s.onNode("ip", "route"), elsewhere4.String()) }
	up := func() bool {
		t.Helper()
		status, err := k.Status()
		if err != nil {
			t.Fatal(err)
		}
		return status.Groups[0].Up
	}
	if up() {
		t.Error("up without a permit")
	}
	for range 2 {
		s.bind(k, "db", time.Minute)
		if !has() || !up() {
			t.Errorf("bound: route %v, up %v", has(), up())
		}
	}
	if err := k.Announce(t.Context(), "db"); err != nil {
		t.Error(err)
	}
	if changes := s.reconcile(k); len(changes) > 0 {
		t.Errorf("nothing differs, but Reconcile did %v", changes)
	}
	s.bind(k, "db", 500*time.Millisecond)
	within(t, tier.Limit(3*time.Second), "the permit's end takes the route away", func() bool { s.reconcile(k); return !has() })
	if up() {
		t.Error("up after its permit")
	}
	s.bind(k, "db", time.Minute)
	if err := k.Unbind("db"); err != nil || has() {
		t.Errorf("after Unbind: %v, route %v", err, has())
	}
}
