package conns

import (
	"encoding/binary"
	"errors"
	"fmt"
	"net/netip"
	"time"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/solevip/solevip/vip/internal/subject"
)

// These constants describe the request for statistics (linux/netfilter/nfnetlink_conntrack.h).
const (
	statsType    = 1<<8 | 5             // NFNL_SUBSYS_CTNETLINK, IPCTNL_MSG_CT_GET_STATS
	statsEntries = 1                    // CTA_STATS_GLOBAL_ENTRIES
	statsRequest = 16 + 4               // bytes: struct nlmsghdr and struct nfgenmsg
	statsReply   = statsRequest + 4 + 4 // bytes: the same, and one attribute
	// statsTimeout limits the wait for a kernel that doesn't reply. Walking the table isn't much
	// slower.
	statsTimeout = 10 * time.Millisecond
)

// Conntrack counts and deletes the connections that netfilter tracks.
type Conntrack struct {
	handle *netlink.Handle // for deletions, which may run in the background
	// fd is the socket for statistics. The kernel marks its only reply as the first of several and
	// never sends the last, so a netlink library would wait for ever.
	fd       int
	sequence uint32
}

// DialConntrack connects in the network namespace of the calling thread.
func DialConntrack() (*Conntrack, error) {
	fd, err := unix.Socket(unix.AF_NETLINK, unix.SOCK_RAW|unix.SOCK_CLOEXEC, unix.NETLINK_NETFILTER)
	if err != nil {
		return nil, fmt.Errorf("connection tracking: %w", err)
	}
	timeout := unix.NsecToTimeval(statsTimeout.Nanoseconds())
	if err := unix.SetsockoptTimeval(fd, unix.SOL_SOCKET, unix.SO_RCVTIMEO, &timeout); err != nil {
		return nil, errors.Join(fmt.Errorf("connection tracking: %w", err), unix.Close(fd))
	}
	handle, err := netlink.NewHandle(unix.NETLINK_NETFILTER)
	if err != nil {
		return nil, errors.Join(fmt.Errorf("netlink handle: %w", err), unix.Close(fd))
	}
	return &Conntrack{handle: handle, fd: fd}, nil
}

// Close closes the sockets. It may be called again.
func (c *Conntrack) Close() error {
	if c.fd < 0 {
		return nil
	}
	c.handle.Close()
	fd := c.fd
	c.fd = -1 // the kernel may reuse the number as soon as it is closed
	return unix.Close(fd)
}

// InUse reports whether the kernel is known to track a connection in this namespace.
func (c *Conntrack) InUse() bool {
	n, _ := c.entries()
	return n > 0
}

// empty reports whether the kernel is known to track nothing. If the kernel doesn't reply, both
// empty and InUse are false.
func (c *Conntrack) empty() bool {
	n, known := c.entries()
	return known && n == 0
}

// entries returns the number of tracked connections in this namespace, if the kernel reports it.
func (c *Conntrack) entries() (n uint32, known bool) {
	c.sequence++
	request := make([]byte, statsRequest)
	binary.NativeEndian.PutUint32(request, statsRequest)
	binary.NativeEndian.PutUint16(request[4:], statsType)
	binary.NativeEndian.PutUint16(request[6:], unix.NLM_F_REQUEST)
	binary.NativeEndian.PutUint32(request[8:], c.sequence)
	if err := unix.Sendto(c.fd, request, 0, &unix.SockaddrNetlink{Family: unix.AF_NETLINK}); err != nil {
		return 0, false
	}
	reply := make([]byte, 1024)
	for {
		n, _, err := unix.Recvfrom(c.fd, reply, 0)
		if err != nil || n < statsReply {
			return 0, false
		}
		// Another sequence number marks a late reply to an earlier request.
		if binary.NativeEndian.Uint32(reply[8:]) == c.sequence {
			break
		}
	}
	if binary.NativeEndian.Uint16(reply[4:]) != statsType || binary.NativeEndian.Uint16(reply[statsRequest+2:]) != statsEntries {
		return 0, false
	}
	return binary.BigEndian.Uint32(reply[statsRequest+4:]), true
}

// deleteFlows deletes the tracked connections of lost addresses, which a NAT rule would otherwise
// keep serving. A kernel without connection tracking has none. Walking the kernel's table takes 11
// ms for each family even when it is empty (262144 buckets). A client waits for that, so only the
// families in use are searched.
func (c *Conntrack) deleteFlows(gone map[subject.Key]bool) error {
	families := map[netlink.InetFamily]bool{}
	for s := range gone {
		switch {
		case s.Addr.Is4():
			families[unix.AF_INET] = true
		case s.Link == "":
			families[unix.AF_INET6] = true
		}
	}
	var errs []error
	for family := range families {
		_, err := c.handle.ConntrackDeleteFilters(netlink.ConntrackTable, family, flows(gone))
		if err != nil && !errors.Is(err, unix.EINVAL) && !errors.Is(err, unix.EOPNOTSUPP) && !errors.Is(err, unix.ENOENT) {
			errs = append(errs, fmt.Errorf("deletion of tracked connections: %w", err))
		}
	}
	return errors.Join(errs...)
}

// flows is a filter that matches the tracked connections of lost addresses. It never matches a
// link-local address: netfilter doesn't record the link, and the same address on another link is
// another host.
type flows map[subject.Key]bool

// MatchConntrackFlow reports whether either end of the flow, before or after NAT, is a lost
// address.
func (f flows) MatchConntrackFlow(flow *netlink.ConntrackFlow) bool {
	for _, ip := range [][]byte{flow.Forward.SrcIP, flow.Forward.DstIP, flow.Reverse.SrcIP, flow.Reverse.DstIP} {
		if addr, ok := netip.AddrFromSlice(ip); ok && f[subject.Key{Addr: addr.Unmap()}] {
			return true
		}
	}
	return false
}
