package keepalived

import (
	"fmt"
	"math"
	"net/netip"
	"slices"
	"strconv"
	"strings"
)

// service is what the kernel finds a virtual server by: an address or a firewall mark.
type service struct {
	address netip.AddrPort
	mark    int64
	family  string // ipv4 or ipv6; empty for a mark that doesn't say
}

// maxServices limits what the ranges of one virtual_server_group are written out to.
const maxServices = 4096

var families = map[string]string{"inet": "ipv4", "inet6": "ipv6"}

func familyOf(a netip.Addr) string {
	if a.Is6() {
		return "ipv6"
	}
	return "ipv4"
}

// services reads the head of a virtual_server.
func (r *router) services(s statement) (all []service) {
	if s.word(0) != "group" {
		words := slices.Clone(s.words[1:])
		if a, ok := hostAddress(s.word(0)); ok { // only a group has ranges
			words[0] = a.String()
		}
		return servicesOf(statement{words: words})
	}
	for _, l := range r.lvs.groups[s.word(1)].body {
		found := servicesOf(l)
		if len(found) == 0 || len(all)+len(found) > maxServices {
			r.note(l, Dropped, fmt.Sprintf("is not an address, a range or a firewall mark, or the group has more than %d", maxServices))
			continue
		}
		all = append(all, found...)
	}
	return all
}

func servicesOf(l statement) (all []service) {
	if l.keyword() == "fwmark" {
		if mark, ok := between(l.word(0), 1, math.MaxUint32); ok {
			return []service{{mark: mark, family: families[l.word(1)]}}
		}
		return nil
	}
	for a, within := addressRange(l.keyword()); a.IsValid() && within(a); a = a.Next() {
		at, ok := endpoint(a.String(), l.word(0))
		if !ok || len(all) == maxServices {
			return nil
		}
		all = append(all, service{address: at, family: familyOf(a)})
	}
	return all
}

// addressRange reads an address, a prefix, FIRST-LAST, or FIRST-N, where N replaces the last part.
func addressRange(text string) (first netip.Addr, within func(netip.Addr) bool) {
	if p, err := netip.ParsePrefix(text); err == nil {
		return p.Masked().Addr(), p.Contains
	}
	from, to, ranged := strings.Cut(text, "-")
	if _, err := strconv.ParseUint(to, 16, 16); err == nil {
		to = from[:strings.LastIndexAny(from, ".:")+1] + to
	} else if !ranged {
		to = from
	}
	first, _ = netip.ParseAddr(from)
	last, _ := netip.ParseAddr(to)
	return first, func(a netip.Addr) bool { return a.Compare(last) <= 0 }
}
