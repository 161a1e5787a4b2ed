package rehearsal

import (
	"errors"
	"net"
	"net/netip"
	"slices"

	"golang.org/x/sys/unix"

	"github.com/solevip/solevip/database/dbstate"
	"github.com/solevip/solevip/internal/problem"
)

// routeFaults describes the errors of a route lookup. Any other error says nothing about the route.
var routeFaults = map[unix.Errno]string{
	unix.ENETUNREACH:  "there is no route to it",
	unix.EHOSTUNREACH: `the route has the type "unreachable"`,
	unix.EINVAL:       `the route has the type "blackhole"`,
	unix.EACCES:       `the route has the type "prohibit"`,
}

// Routes returns a finding for each client address to which this node could not send an answer. It
// sends no packet. Routing that depends on more than the two addresses, such as a firewall mark,
// looks the same on the primary, whose finding then cancels this one.
func Routes(clients []dbstate.Client) (found []dbstate.Finding) {
	seen := map[[2]netip.Addr]bool{}
	for _, c := range clients {
		from, to := c.Local.Addr().Unmap(), c.Addr.Unmap()
		// A client on the holder itself has the VIP as its address. A zone names the primary's interface.
		needsRoute := to.IsGlobalUnicast() && to != from && !c.RoutedByGroup
		if !needsRoute || seen[[2]netip.Addr{from, to}] {
			continue
		}
		seen[[2]netip.Addr{from, to}] = true
		if fault := findRouteFault(from, to); fault != "" {
			found = append(found, Lacks(problem.ClientRefused, "route to "+to.String(),
				"the client "+to.String()+" would get no answer, because "+fault,
				`give that node the primary's route; compare "ip route" and "ip rule"`))
		}
	}
	return found
}

// findRouteFault returns "" if there is a route. Without a source, any address of this node will do.
func findRouteFault(from, to netip.Addr) string {
	if from.IsGlobalUnicast() && from.Is4() == to.Is4() {
		return lookUpRoute(from, to)
	}
	fault := lookUpRoute(netip.Addr{}, to)
	if fault == "" {
		return ""
	}
	own, _ := net.InterfaceAddrs()
	if slices.ContainsFunc(own, func(a net.Addr) bool {
		p, _ := netip.ParsePrefix(a.String())
		return p.Addr().IsGlobalUnicast() && p.Addr().Is4() == to.Is4() && lookUpRoute(p.Addr(), to) == ""
	}) {
		return ""
	}
	return fault
}

// lookUpRoute connects a UDP socket, which only selects a route. Unlike a netlink request, a
// transparent socket may have a source that the node lacks, as a standby lacks the VIP.
func lookUpRoute(from, to netip.Addr) (fault string) {
	family, level, transparent := unix.AF_INET6, unix.SOL_IPV6, unix.IPV6_TRANSPARENT
	if to.Is4() {
		family, level, transparent = unix.AF_INET, unix.SOL_IP, unix.IP_TRANSPARENT
	}
	fd, err := unix.Socket(family, unix.SOCK_DGRAM|unix.SOCK_CLOEXEC, 0)
	if errors.Is(err, unix.EAFNOSUPPORT) {
		return "IPv6 is turned off"
	} else if err != nil {
		return ""
	}
	defer unix.Close(fd)
	if from.IsValid() {
		_ = unix.SetsockoptInt(fd, level, transparent, 1) // the holder can bind without it
		if unix.Bind(fd, toSockaddr(from)) != nil {
			return ""
		}
	}
	errno, _ := errors.AsType[unix.Errno](unix.Connect(fd, toSockaddr(to)))
	return routeFaults[errno]
}

func toSockaddr(a netip.Addr) unix.Sockaddr {
	if a.Is4() {
		return &unix.SockaddrInet4{Addr: a.As4()}
	}
	return &unix.SockaddrInet6{Addr: a.As16()}
}
