package sockdiag

import (
	"encoding/binary"
	"fmt"

	"github.com/mdlayher/netlink"
	"golang.org/x/sys/unix"
)

// Between returns the TCP sockets with a certain local and remote port. The kernel selects them,
// which on a busy server is far cheaper than [Conn.List]. Port 0 matches no socket.
func (c *Conn) Between(local, remote uint16) ([]Socket, error) {
	if local == 0 || remote == 0 { // the kernel would take it for any port
		return nil, nil
	}
	return c.byPorts(local, remote)
}

// At is like Between, for any remote port.
func (c *Conn) At(local uint16) ([]Socket, error) { return c.byPorts(local, 0) }

func (c *Conn) byPorts(local, remote uint16) (all []Socket, failed error) {
	id := binary.BigEndian.AppendUint16(binary.BigEndian.AppendUint16(nil, local), remote)
	for _, family := range []byte{unix.AF_INET, unix.AF_INET6} { // IPv6 sockets may carry IPv4 connections
		answers, err := c.conn.Execute(c.request(diagByFamily, netlink.Dump, family, unix.IPPROTO_TCP, id))
		if err != nil {
			failed = fmt.Errorf("list of sockets (CONFIG_INET_DIAG): %w", err)
		}
		for _, m := range answers {
			if s, whole := decode(unix.IPPROTO_TCP, m.Data); whole && s.Local.Port() == local && (remote == 0 || s.Remote.Port() == remote) {
				all = append(all, s)
			}
		}
	}
	return all, failed
}
