package scaffold

import (
	"bytes"
	"fmt"
	"net/netip"
	"time"
)

// haproxyFile is beside the nodes' directories, because it belongs on the clients' machines.
const haproxyFile = "haproxy.cfg"

// allowHAProxyPorts is needed under Red Hat's SELinux policy. No choice of ports would do: HAProxy
// may listen on only a few, and may not connect to most node ports or to the closed port.
const allowHAProxyPorts = "setsebool -P haproxy_connect_any on"

// installHAProxyFile runs on a client's machine, with the file as its input. getsebool succeeds only
// if SELinux is on, and its policy has that boolean.
const installHAProxyFile = `if getsebool haproxy_connect_any >/dev/null 2>&1
    then ` + allowHAProxyPorts + `; fi &&
    cat >>/etc/haproxy/haproxy.cfg && systemctl reload-or-restart haproxy`

// haproxyText has no global section and brings its own defaults, so that it works both alone and
// at the end of a distribution's file.
//
// The check must stay a bare TCP check. HAProxy resets it before the handshake is complete, so the
// server never sees it. A check that awaited a reply would fail during a hold of a healthy primary.
const haproxyText = `
# Sends clients to the primary of %[1]s. Append this to /etc/haproxy/haproxy.cfg, or run it alone.
# Run HAProxy on each client's machine, so that it doesn't fail together with the primary.
# Under SELinux, HAProxy can't start with these ports until you run: ` + allowHAProxyPorts + `
defaults
    log global
    option dontlog-normal

listen %[1]s
    # For a second cluster on this machine, change both numbers. HAProxy refuses an id that is taken,
    # but with a port that is taken it would send clients to either cluster.
    bind %[2]s
    id %[5]d
    mode tcp
    # HAProxy's longest timeouts, so that long queries and idle pools stay connected.
    timeout client 24d
    timeout server 24d
    option clitcpka
    option srvtcpka
    # While there is no primary, a new connection waits for up to 30 s.
    timeout connect 300ms
    retries 100
    option redispatch 1
    option abortonclose
    # A member that answers no check for %[3]d s loses its connections. Keep fall above solevip's ttl.
    # Add no login to the check: as it is, MariaDB and MySQL don't count it as a connection error.
    default-server inter 1s fastinter 100ms downinter 200ms rise 1 fall %[3]d on-marked-down shutdown-sessions
%[4]s    # A closed port. Without it, HAProxy drops new connections when all members are down.
    server _wait 127.0.0.1:1 backup
`

// haproxyAddress is where HAProxy listens. A member can't listen on the node port.
func (s *setup) haproxyAddress() netip.AddrPort {
	if s.nodePort == 6000 {
		return netip.MustParseAddrPort("127.0.0.1:6001")
	}
	return netip.MustParseAddrPort("127.0.0.1:6000")
}

// renderHAProxy returns HAProxy's configuration for the node port.
func (s *setup) renderHAProxy(ttl time.Duration) []byte {
	var servers bytes.Buffer
	for _, m := range s.Members {
		// The configuration's check has parsed the address.
		ip := netip.MustParseAddr(m.Address)
		fmt.Fprintf(&servers, "    server %s %s check\n", m.Name, netip.AddrPortFrom(ip, s.nodePort))
	}
	address := s.haproxyAddress()
	return fmt.Appendf(nil, haproxyText, s.Group, address, silenceLimit(ttl), &servers, address.Port())
}
