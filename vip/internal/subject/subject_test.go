package subject

import (
	"net/netip"
	"testing"
)

func TestOnlyLinkLocalIPv6DependsOnItsLink(t *testing.T) {
	for text, differs := range map[string]bool{"10.0.0.1": false, "169.254.0.1": false, "fd00::1": false, "fe80::1": true} {
		a, b := Of(netip.MustParseAddr(text), "eth0"), Of(netip.MustParseAddr(text), "eth1")
		if (a != b) != differs || (a.Compare(b) < 0) != differs {
			t.Errorf("%s has the keys %v and %v", text, a, b)
		}
	}
}
