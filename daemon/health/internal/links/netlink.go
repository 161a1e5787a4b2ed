package links

import (
	"encoding/binary"
	"errors"

	"github.com/mdlayher/netlink"
	"github.com/vishvananda/netlink/nl"
	"golang.org/x/sys/unix"
)

// request hands the body of each message of the kernel's answer to take. It reports whether a
// change interrupted a dump. It uses package nl, because mdlayher/netlink drops a dump's last
// message, which may be the only one with that flag.
func request(kind, flags int, take func(body []byte), parts ...nl.NetlinkRequestData) (interrupted bool, err error) {
	r := nl.NewNetlinkRequest(kind, flags)
	r.Data = parts
	err = r.ExecuteIter(unix.NETLINK_ROUTE, 0, func(body []byte) bool {
		take(body)
		return true
	})
	if errors.Is(err, nl.ErrDumpInterrupted) {
		return true, nil
	}
	return false, err
}

// readLink reads the body of a message about a link (rtnetlink(7)). A bridge reports on its ports
// with its own family; its RTM_DELLINK says that a port left the bridge, not that the link is gone.
func readLink(body []byte) (l Link, is bool) {
	if len(body) < unix.SizeofIfInfomsg || body[0] != unix.AF_UNSPEC {
		return Link{}, false
	}
	attributes, err := netlink.NewAttributeDecoder(body[unix.SizeofIfInfomsg:])
	if err != nil {
		return Link{}, false
	}
	flags := binary.NativeEndian.Uint32(body[8:])
	l = Link{
		Index: int(binary.NativeEndian.Uint32(body[4:])), Loopback: flags&unix.IFF_LOOPBACK != 0,
		Up: flags&unix.IFF_UP != 0, Running: flags&unix.IFF_RUNNING != 0,
	}
	const dormant = 5 // IF_OPER_DORMANT
	for attributes.Next() {
		switch attributes.Type() {
		case unix.IFLA_WIRELESS: // news of the radio, which lack most of the link
			return Link{}, false
		case unix.IFLA_IFNAME:
			l.Name = attributes.String()
		case unix.IFLA_ADDRESS:
			l.Hardware = attributes.Bytes()
		case unix.IFLA_OPERSTATE:
			l.Dormant = attributes.Uint8() == dormant
		case unix.IFLA_MASTER:
			l.master = int(attributes.Uint32())
		case unix.IFLA_LINKINFO:
			if kinds := readTexts(attributes.Bytes(), unix.IFLA_INFO_KIND); len(kinds) > 0 {
				l.Kind = kinds[0]
			}
		case unix.IFLA_PROP_LIST:
			l.AltNames = readTexts(attributes.Bytes(), unix.IFLA_ALT_IFNAME)
		}
	}
	return l, l.Name != ""
}

// readTexts returns the values of the nested attributes of one kind.
func readTexts(nested []byte, kind uint16) (texts []string) {
	attributes, err := netlink.NewAttributeDecoder(nested)
	for err == nil && attributes.Next() {
		if attributes.Type() == kind {
			texts = append(texts, attributes.String())
		}
	}
	return texts
}
