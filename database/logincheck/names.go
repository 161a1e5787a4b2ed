package logincheck

import (
	"context"
	"net/netip"
	"regexp"
	"slices"
	"strings"
)

// hostName matches a common name that a client could connect to. Those that MySQL generates don't.
var hostName = regexp.MustCompile(`^[a-z0-9*][a-z0-9.:-]*$`)

// names returns the server's names and addresses in lower case. As in libpq and MySQL's client, the
// common name counts if there is no alternative name.
func (c chain) names() (out []string) {
	if len(c) == 0 {
		return nil
	}
	for _, name := range c[0].DNSNames {
		out = append(out, strings.ToLower(name))
	}
	for _, ip := range c[0].IPAddresses {
		out = append(out, ip.String())
	}
	if name := strings.ToLower(c[0].Subject.CommonName); out == nil && hostName.MatchString(name) {
		return []string{name}
	}
	return out
}

// covers reports whether a client that connects to a name accepts the certificate.
func (c chain) covers(name string) bool {
	_, domain, _ := strings.Cut(name, ".")
	return slices.Contains(c.names(), name) || slices.Contains(c.names(), "*."+domain)
}

// FindOwnNames fills in OwnNames. The function own reports whether an address stays on this machine.
func (f *Facts) FindOwnNames(ctx context.Context, host string, own func(netip.Addr) bool,
	lookup func(ctx context.Context, network, name string) ([]netip.Addr, error)) {
	f.OwnNames = []string{strings.ToLower(host)}
	for _, name := range chainOf(f.Chain).names() {
		if !hostName.MatchString(name) || isOf(name, f.OwnNames[0]) {
			continue
		}
		found, _ := lookup(ctx, "ip", name) // a name that doesn't resolve may be the clients'
		if len(found) > 0 && !slices.ContainsFunc(found, func(a netip.Addr) bool { return !own(a.Unmap()) }) {
			f.OwnNames = append(f.OwnNames, name)
		}
	}
}

// isOf reports whether a name is a machine's, with or without a domain, or a variant like db1-backup.
func isOf(name, machine string) bool {
	return name == machine || strings.HasPrefix(machine, name+".") ||
		strings.HasPrefix(name, machine+".") || strings.HasPrefix(name, machine+"-")
}

func (m member) owns(name string) bool {
	machines := append([]string{strings.ToLower(m.Node)}, m.OwnNames...)
	return slices.ContainsFunc(machines, func(machine string) bool { return isOf(name, machine) })
}

// shared reports whether clients may use a name to reach whichever member is the primary.
func (c comparison) shared(name string) bool {
	if address, err := netip.ParseAddr(name); err == nil {
		return slices.Contains(c.VIPs, address)
	}
	return !isOf(name, "localhost") && !slices.ContainsFunc(c.members, func(m member) bool { return m.owns(name) })
}

// missingNames lists the shared names that the other member's certificate has, and that of m lacks.
func (c comparison) missingNames(m, other member) []string {
	lacks := func(m, other member) []string {
		return slices.DeleteFunc(other.chain.names(), func(name string) bool {
			return !c.shared(name) || m.chain.covers(name)
		})
	}
	// A certificate that names its machine in no known way most likely does so with its one odd name.
	isAlias := func(of member, names []string) bool {
		if len(names) != 1 || slices.ContainsFunc(of.chain.names(), of.owns) {
			return false
		}
		_, err := netip.ParseAddr(names[0])
		return err != nil
	}
	missing := lacks(m, other)
	if isAlias(other, missing) && isAlias(m, lacks(other, m)) {
		return nil
	}
	return missing
}
