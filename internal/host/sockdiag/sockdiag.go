package sockdiag

import (
	"encoding/binary"
	"errors"
	"fmt"
	"net/netip"
	"time"

	"github.com/mdlayher/netlink"
	"golang.org/x/sys/unix"
)

// Requests of linux/sock_diag.h and the layout of linux/inet_diag.h, in bytes.
const (
	diagByFamily = 20
	diagDestroy  = 21

	diagRequestLen = 56  // inet_diag_req_v2: family, protocol, ext, pad, states, id
	diagID         = 8   // the id in a request
	diagMessageID  = 4   // the id in an inet_diag_msg
	diagIDLen      = 48  // ports, addresses, interface, cookie
	diagSource     = 4   // the local address in an id
	diagTarget     = 20  // the peer's address in an id
	diagLink       = 36  // the interface in an id
	diagQueued     = 60  // idiag_wqueue in an inet_diag_msg
	diagUser       = 64  // idiag_uid in an inet_diag_msg
	diagInode      = 68  // idiag_inode in an inet_diag_msg
	diagMessageLen = 72  // attributes follow
	diagInfo       = 2   // INET_DIAG_INFO, the attribute with a tcp_info
	infoLastSent   = 44  // tcpi_last_data_sent in a tcp_info
	infoLastRead   = 52  // tcpi_last_data_recv
	infoBytesAcked = 120 // tcpi_bytes_acked
	infoSegmentsIn = 152 // tcpi_data_segs_in
)

// connected are the states of sockets with a peer (net/tcp_states.h). Listeners and unconnected UDP
// sockets are left out: they hold no conversation, and their owners would not notice their end.
const connected = 1<<1 | 1<<2 | 1<<synReceived | 1<<4 | 1<<5 | 1<<8 | 1<<9 | 1<<11 | 1<<12

const synReceived, listening = 3, 10

// closed are the states of sockets that have sent their FIN.
const closed = 1<<4 | 1<<5 | 1<<6 | 1<<9 | 1<<11

// Socket is one with a peer. Its process may have ended.
type Socket struct {
	Local, Remote netip.AddrPort
	Link          int    // that it is bound to, as link-local connections are; 0: none
	Queued        uint32 // bytes that the peer has not acknowledged
	Delivered     uint64 // bytes that it has acknowledged
	Inode         uint32 // as /proc/PID/fd shows it
	// User is the ID of its owner. It means nothing if Inode is 0: no process has the socket then.
	User uint32
	// Requests counts the segments with data that it has received.
	Requests uint32
	// Idle is the time since it last sent or received data.
	Idle time.Duration
	// Silent is the time since it last received data.
	Silent time.Duration
	// Closed says that this end has closed it.
	Closed bool
	// HalfOpen says that it awaits the handshake's last segment. Its peer gets no reset.
	HalfOpen bool

	family, protocol byte
	id               []byte
}

// Conn belongs to the network namespace in which it was dialled.
type Conn struct {
	conn   *netlink.Conn
	states uint32 // of the sockets that it lists
}

// Dial connects to the kernel.
func Dial() (*Conn, error) {
	conn, err := netlink.Dial(unix.NETLINK_SOCK_DIAG, nil)
	if err != nil {
		return nil, fmt.Errorf("socket diagnosis: %w", err)
	}
	return &Conn{conn, connected}, nil
}

// Close disconnects.
func (c *Conn) Close() error { return c.conn.Close() }

// List returns the matching sockets of a protocol. With an error it returns those that it found.
func (c *Conn) List(protocol byte, matches func(Socket) bool) (all []Socket, failed error) {
	for _, family := range []byte{unix.AF_INET, unix.AF_INET6} { // IPv6 sockets may carry IPv4 connections
		answers, err := c.conn.Execute(c.request(diagByFamily, netlink.Dump, family, protocol, nil))
		if err != nil {
			failed = fmt.Errorf("list of sockets (CONFIG_INET_DIAG, CONFIG_INET_UDP_DIAG): %w", err)
		}
		for _, m := range answers {
			if s, whole := decode(protocol, m.Data); whole && matches(s) {
				all = append(all, s)
			}
		}
	}
	return all, failed
}

// Listeners returns the addresses that listen on a TCP port, as far as it can read them.
func Listeners(port uint16) (addrs []netip.Addr) {
	if c, err := Dial(); err == nil {
		defer c.Close()
		c.states = 1 << listening
		all, _ := c.List(unix.IPPROTO_TCP, func(s Socket) bool { return s.Local.Port() == port })
		for _, s := range all {
			addrs = append(addrs, s.Local.Addr())
		}
	}
	return addrs
}

// Destroy aborts sockets, and reports how many were still there. It needs CAP_NET_ADMIN.
func (c *Conn) Destroy(all []Socket) (destroyed int, err error) {
	for _, s := range all {
		_, err := c.conn.Execute(c.request(diagDestroy, netlink.Acknowledge, s.family, s.protocol, s.id))
		switch {
		case err == nil:
			destroyed++
		case errors.Is(err, unix.ENOENT):
		default:
			return destroyed, fmt.Errorf("destruction of a socket (CONFIG_INET_DIAG_DESTROY): %w", err)
		}
	}
	return destroyed, nil
}

func (c *Conn) request(kind netlink.HeaderType, flags netlink.HeaderFlags, family, protocol byte, id []byte) netlink.Message {
	body := make([]byte, diagRequestLen)
	body[0], body[1], body[2] = family, protocol, 1<<(diagInfo-1)
	binary.NativeEndian.PutUint32(body[4:], c.states)
	copy(body[diagID:], id)
	return netlink.Message{Header: netlink.Header{Type: kind, Flags: flags | netlink.Request}, Data: body}
}

func decode(protocol byte, message []byte) (s Socket, whole bool) {
	if len(message) < diagMessageLen {
		return Socket{}, false
	}
	family, id := message[0], message[diagMessageID:diagMessageID+diagIDLen]
	s = Socket{
		family: family, protocol: protocol, id: id, HalfOpen: message[1] == synReceived,
		Closed: uint32(closed)>>message[1]&1 != 0,
		Link:   int(binary.NativeEndian.Uint32(id[diagLink:])),
		Queued: binary.NativeEndian.Uint32(message[diagQueued:]),
		User:   binary.NativeEndian.Uint32(message[diagUser:]),
		Inode:  binary.NativeEndian.Uint32(message[diagInode:]),
	}
	s.Local, s.Remote = ends(message)
	s.decodeInfo(message[diagMessageLen:])
	return s, true
}

// decodeInfo leaves the fields zero if the attributes have no tcp_info.
func (s *Socket) decodeInfo(attributes []byte) {
	all, _ := netlink.UnmarshalAttributes(attributes)
	for _, a := range all {
		if a.Type == diagInfo && len(a.Data) >= infoSegmentsIn+4 {
			field := func(offset int) uint32 { return binary.NativeEndian.Uint32(a.Data[offset:]) }
			s.Delivered, s.Requests = binary.NativeEndian.Uint64(a.Data[infoBytesAcked:]), field(infoSegmentsIn)
			s.Idle = time.Duration(min(field(infoLastSent), field(infoLastRead))) * time.Millisecond
			s.Silent = time.Duration(field(infoLastRead)) * time.Millisecond
		}
	}
}

func address(family byte, field []byte) netip.Addr {
	if family == unix.AF_INET {
		return netip.AddrFrom4([4]byte(field[:4]))
	}
	return netip.AddrFrom16([16]byte(field[:16])).Unmap()
}
