package vip

import (
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"net"
	"net/netip"
	"slices"
	"time"

	"github.com/solevip/solevip/vip/internal/subject"
)

// Options say what a Kernel guards.
type Options struct {
	// Name is the cluster's name; the tables are called solevip_NAME.
	Name string
	// Addresses lists all groups that this node may ever hold, including those without an address.
	// Other addresses are neither guarded nor touched.
	Addresses map[string][]Address
	// Links are the interfaces for the groups' virtual MACs.
	Links map[string][]Link
	// Routes and Rules move with the groups.
	Routes map[string][]Route
	Rules  map[string][]Rule
	// Balanced lists the IPVS traffic that must stop with the addresses.
	Balanced Balanced
	// Ports has the TCP port of each group whose answers may be held back; see [Kernel.Hold].
	Ports map[string]uint16
	// NodePorts has the node port of each group that has one. Addresses must list the group.
	NodePorts map[string]NodePort
	// Unfiltered lists the node ports that are translated before the host's firewall, as in release
	// 0.5.0. The firewall sees their clients at the server's port, until [Kernel.FilterNodePort].
	Unfiltered []uint16
	// Clock is the node's clock: permits are measured with it.
	Clock func() time.Duration
	// Slew returns the fraction by which the rate of the kernel's timers now differs from that of
	// Clock; see adjtimex(2). If it is nil, the difference counts as negligible.
	Slew func() (float64, error)
	// Log may be nil.
	Log *slog.Logger

	shared bool // leave the tables open to changes by others, as kernels before 6.9 do
	// keepHeaders uses no rule that rewrites a header, as newer kernels demand in a user namespace.
	keepHeaders bool
}

// NodePort is a TCP port on all of the node's addresses, which leads to a local server's port while
// its group is up. The guard translates it to private addresses on lo, which it treats like VIPs.
type NodePort struct{ Port, Server uint16 }

// Key returns the port's name in a permit and in the ledger.
func (p NodePort) Key() string { return fmt.Sprint("port:", p.Port) }

// Link is a macvlan whose MAC address moves with a group (RFC 9568 section 7.3). The group's
// addresses may name it as their interface. Open creates it and Close removes it. It stays up in
// between, because setting a link down takes longer than a release may. The guard lets packets pass
// it only while the group is up.
type Link struct {
	Name   string // up to 15 characters
	Parent string
	MAC    net.HardwareAddr
}

// VirtualMAC returns a virtual router's MAC address for IPv4 or IPv6 (RFC 9568 section 7.3).
func VirtualMAC(vrid uint8, six bool) net.HardwareAddr {
	family := byte(1)
	if six {
		family = 2
	}
	return net.HardwareAddr{0x00, 0x00, 0x5e, 0x00, family, vrid}
}

// Balanced describes the traffic that IPVS could handle for a group even if no packet to the
// group's addresses reaches this node.
type Balanced struct {
	Marks []Mark
	// NAT are addresses that IPVS writes into the replies of real servers.
	NAT []netip.Addr
}

// Mark is a firewall mark that is balanced only while an address is up. It applies to packets of
// that address's family.
type Mark struct {
	Value uint32
	With  netip.Addr
}

// check reports every mistake in the options at once.
func (o Options) check() error {
	var errs []error
	if o.Name == "" || len(o.Name) > 100 {
		errs = append(errs, fmt.Errorf("cluster name %q: want 1 to 100 characters", o.Name))
	}
	if o.Clock == nil {
		errs = append(errs, errors.New("no clock given"))
	}
	owner := map[subject.Key]string{}
	for _, name := range groupNames(o.Addresses) {
		for _, a := range o.Addresses[name] {
			if err := a.check(); err != nil {
				errs = append(errs, &GroupError{name, err})
				continue
			}
			if first, taken := owner[a.subject()]; taken {
				errs = append(errs, &GroupError{name, fmt.Errorf("address %v: group %s has it already; list it once", a.IP(), first)})
			}
			owner[a.subject()] = name
		}
	}
	return errors.Join(append(append(errs, o.checkLinks()...), o.checkRoutes()...)...)
}

func (o Options) checkLinks() (errs []error) {
	owner := map[string]string{}
	for _, name := range groupNames(o.Links) {
		if len(o.Addresses[name]) == 0 { // a link is guarded together with the group's addresses
			errs = append(errs, &GroupError{name, fmt.Errorf("links without an address")})
		}
		for _, l := range o.Links[name] {
			if err := l.check(); err != nil {
				errs = append(errs, &GroupError{name, err})
			}
			if first, taken := owner[l.Name]; taken {
				errs = append(errs, &GroupError{name, fmt.Errorf("link %s: group %s has it already; choose another name", l.Name, first)})
			}
			owner[l.Name] = name
		}
	}
	return errs
}

func (o Options) checkRoutes() (errs []error) {
	add := func(group string, err error) {
		if _, known := o.Addresses[group]; !known {
			err = errors.Join(err, errors.New("routes or rules of a group that isn't listed"))
		}
		if err != nil {
			errs = append(errs, &GroupError{group, err})
		}
	}
	for _, name := range groupNames(o.Routes) {
		for _, r := range o.Routes[name] {
			add(name, r.check())
		}
	}
	for _, name := range groupNames(o.Rules) {
		for _, r := range o.Rules[name] {
			add(name, r.check())
		}
	}
	return errs
}

const longestName = 15 // IFNAMSIZ, less its final zero

func (l Link) check() error {
	switch {
	case l.Name == "" || len(l.Name) > longestName:
		return fmt.Errorf("link %q: want a name of 1 to 15 characters", l.Name)
	case l.Parent == "" || l.Parent == l.Name:
		return fmt.Errorf("link %s: want the interface that it is made on", l.Name)
	case len(l.MAC) != 6 || l.MAC[0]&1 != 0:
		return fmt.Errorf("link %s: %v is not the MAC address of one machine", l.Name, l.MAC)
	}
	return nil
}

func groupNames[V any](m map[string]V) []string { return slices.Sorted(maps.Keys(m)) }
