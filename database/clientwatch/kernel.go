package clientwatch

import (
	"errors"
	"net"
	"net/netip"

	"github.com/solevip/solevip/database/clients"
	"github.com/solevip/solevip/internal/host/sockdiag"
)

// Sockets reads the connections at the server's port.
type Sockets interface {
	Sample() (clients.Sample, error)
	Close() error
}

// kernelSockets reads them from the kernel.
type kernelSockets struct {
	port     uint16
	entries  map[netip.Addr]bool
	conn     *sockdiag.Conn
	scanner  *sockdiag.Scanner
	closings *sockdiag.Closings

	// quietSince is [sockdiag.Scanner.Opened] before a list that had no connection at an entry, or "".
	quietSince string
}

// OpenSockets begins to watch a port in the network namespace of the calling thread.
func OpenSockets(port uint16, entries []netip.Addr) (_ Sockets, err error) {
	k := &kernelSockets{port: port, entries: map[netip.Addr]bool{}}
	for _, a := range entries {
		k.entries[a] = true
	}
	if k.conn, err = sockdiag.Dial(); err != nil {
		return nil, err
	}
	if k.scanner, err = sockdiag.NewScanner(); err != nil {
		return nil, errors.Join(err, k.conn.Close())
	}
	if k.closings, err = sockdiag.WatchClosings(port); err != nil {
		return nil, errors.Join(err, k.conn.Close(), k.scanner.Close())
	}
	return k, nil
}

// Sample lists no open connections while none can be at an entry. A list makes the kernel visit its
// whole table, which would be most of the cost on an idle primary.
func (k *kernelSockets) Sample() (s clients.Sample, err error) {
	if opened := k.scanner.Opened(); opened == "" || opened != k.quietSince {
		var open []sockdiag.Socket
		if open, err = k.conn.At(k.port); err != nil {
			return s, err
		}
		s.Open, k.quietSince = toConnections(open), opened
		for _, c := range s.Open {
			if k.entries[c.Local.Addr()] {
				k.quietSince = ""
			}
		}
	}
	s.Closed = toConnections(k.closings.Read())
	return s, nil
}

func (k *kernelSockets) Close() error {
	return errors.Join(k.conn.Close(), k.scanner.Close(), k.closings.Close())
}

func toConnections(sockets []sockdiag.Socket) (all []clients.Connection) {
	for _, s := range sockets {
		all = append(all, clients.Connection{Local: s.Local, Remote: s.Remote, Segments: s.Requests})
	}
	return all
}

// InterfaceAddrs lists this node's addresses, as far as they can be read.
func InterfaceAddrs() (all []netip.Addr) {
	own, _ := net.InterfaceAddrs()
	for _, a := range own {
		if p, err := netip.ParsePrefix(a.String()); err == nil && p.Addr().IsGlobalUnicast() {
			all = append(all, p.Addr())
		}
	}
	return all
}
