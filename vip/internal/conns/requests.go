package conns

import (
	"encoding/binary"
	"errors"
	"fmt"
	"net/netip"
	"slices"

	"github.com/mdlayher/netlink"
	"golang.org/x/sys/unix"

	"github.com/solevip/solevip/internal/network/screen"
	"github.com/solevip/solevip/vip/internal/header"
	"github.com/solevip/solevip/vip/internal/nlraw"
)

// These are the numbers of linux/netfilter/nfnetlink_log.h.
const (
	logConfig                                  = unix.NFNL_SUBSYS_ULOG<<8 | 1
	logCommand, logMode, logThreshold, logBind = 1, 2, 5, 1
	logInterface, logPayload, logCopiesPacket  = 4, 9, 2
)

const (
	longestCopy  = 8 << 10 // bytes of a packet
	mostRequests = 1024    // that wait to be read; the others are sent again by their clients
)

// Requests receives the segments that the guard has stopped on their way to one port.
type Requests struct {
	conn    *netlink.Conn
	syns    bool // it delivers segments without data too
	stopped chan screen.Request
	done    chan struct{}
}

// DialRequests joins the netfilter log group with the port's number, in the network namespace of the
// calling thread.
func DialRequests(port uint16) (*Requests, error) { return dialLog(port, false) }

// DialSYNs is like DialRequests, for a log group that gets SYNs.
func DialSYNs(group uint16) (*Requests, error) { return dialLog(group, true) }

func dialLog(group uint16, syns bool) (*Requests, error) {
	conn, err := netlink.Dial(unix.NETLINK_NETFILTER, nil)
	if err != nil {
		return nil, fmt.Errorf("netfilter log socket: %w", err)
	}
	body := binary.BigEndian.AppendUint16([]byte{unix.AF_UNSPEC, unix.NFNETLINK_V0}, group)
	add := func(kind uint16, value ...byte) {
		body = nlraw.AppendAttr(body, kind, func(b []byte) []byte { return append(b, value...) })
	}
	add(logCommand, logBind)
	add(logMode, append(binary.BigEndian.AppendUint32(nil, longestCopy), logCopiesPacket, 0)...)
	add(logThreshold, 0, 0, 0, 1) // the kernel would otherwise collect packets for a second
	err = conn.SetOption(netlink.NoENOBUFS, true)
	if err == nil {
		// A packet may arrive before the acknowledgement, so the reply's number isn't checked.
		head := netlink.Header{Type: logConfig, Flags: netlink.Request | netlink.Acknowledge}
		if _, err = conn.Send(netlink.Message{Header: head, Data: body}); err == nil {
			_, err = conn.Receive()
		}
	}
	if err != nil {
		conn.Close()
		return nil, fmt.Errorf("netfilter log group %d (CONFIG_NETFILTER_NETLINK_LOG): %w", group, err)
	}
	r := &Requests{conn, syns, make(chan screen.Request, mostRequests), make(chan struct{})}
	go r.receive()
	return r, nil
}

// Stopped delivers the requests. It is never closed.
func (r *Requests) Stopped() <-chan screen.Request { return r.stopped }

// Close leaves the group. It may be called again.
func (r *Requests) Close() error {
	err := r.conn.Close()
	<-r.done
	return err
}

func (r *Requests) receive() {
	defer close(r.done)
	for {
		messages, err := r.conn.Receive()
		if err != nil && !errors.Is(err, unix.ENOBUFS) {
			return
		}
		for _, m := range messages {
			if request, valid := decodeRequest(m.Data); valid || r.syns && request.Segment != nil {
				select {
				case r.stopped <- request:
				default:
				}
			}
		}
	}
}

func decodeRequest(message []byte) (r screen.Request, valid bool) {
	link := 0
	for kind, value := range nlraw.Attrs(message[min(4, len(message)):]) {
		switch {
		case kind == logInterface && len(value) == 4:
			link = int(binary.BigEndian.Uint32(value))
		case kind == logPayload:
			r, valid = parseRequest(value)
		}
	}
	r.Link = link
	return r, valid
}

// parseRequest reads an IP packet, which may be cut short. One without data is no request.
func parseRequest(packet []byte) (r screen.Request, valid bool) {
	from, to, start, end := splitPacket(packet)
	if start == 0 || start+header.TCPLength > len(packet) {
		return r, false
	}
	order, segment := binary.BigEndian, packet[start:]
	data := segment[min(int(segment[header.TCPDataOffset]>>4)*4, len(segment)):]
	r = screen.Request{
		From:     netip.AddrPortFrom(from, order.Uint16(segment[header.TCPSourcePort:])),
		To:       netip.AddrPortFrom(to, order.Uint16(segment[header.TCPTargetPort:])),
		Sequence: order.Uint32(segment[header.TCPSequence:]),
		Cancel:   len(data) >= 8 && order.Uint32(data[4:]) == header.CancelRequest,
	}
	if end == len(packet) {
		r.Segment = slices.Clone(segment)
	}
	return r, len(data) > 0
}

// splitPacket returns a packet's addresses, and where its TCP segment starts and ends, or 0.
func splitPacket(p []byte) (from, to netip.Addr, start, end int) {
	if len(p) < header.IP4Length+header.TCPLength {
		return from, to, 0, 0
	}
	if p[0]>>4 == 4 {
		from, to = netip.AddrFrom4([4]byte(p[header.IP4Source:])), netip.AddrFrom4([4]byte(p[header.IP4Target:]))
		return from, to, int(p[0]&0xf) * 4, int(binary.BigEndian.Uint16(p[2:]))
	}
	from, to = netip.AddrFrom16([16]byte(p[header.IP6Source:])), netip.AddrFrom16([16]byte(p[header.IP6Target:]))
	start = header.IP6Length
	for next := p[6]; next != unix.IPPROTO_TCP; { // extension headers (RFC 8200 section 4)
		if start+2 > len(p) {
			return from, to, 0, 0
		}
		next, start = p[start], start+8+8*int(p[start+1])
	}
	return from, to, start, header.IP6Length + int(binary.BigEndian.Uint16(p[4:]))
}

// Deliver hands a stopped request to the server through the loopback interface. Otherwise the client
// would repeat it only after 200 ms.
func (t *Tickler) Deliver(r screen.Request) error {
	if r.Segment == nil {
		return nil
	}
	segment := slices.Clone(r.Segment)
	setChecksum(r.From.Addr(), r.To.Addr(), segment) // the sender may have left it to its hardware
	return t.write(r.From.Addr(), r.To.Addr(), r.Link, segment, nil)
}
