// Package greeting opens the connection with which a member probes a VIP or node port, and waits for
// the server's first byte. It sends no password.
package greeting

import (
	"context"
	"errors"
	"io"
	"net"
	"net/netip"
	"os"
	"syscall"
	"time"

	"github.com/solevip/solevip/database/account"
	"github.com/solevip/solevip/database/dbstate"
)

// within limits the connection and the first byte together.
const within = 3 * time.Second

// Source returns the address from which this member replicates. It is invalid if that is unknown.
func Source(o *account.Options) netip.Addr {
	if o != nil {
		for _, m := range o.Members {
			if m.Node == o.Self {
				return m.Address.Addr().Unmap()
			}
		}
	}
	return netip.Addr{}
}

// Conn is a connection whose first read must succeed in time. Later ones have no limit, because a
// login that is given up counts as an error.
type Conn struct {
	net.Conn
	// Greeted says that the server has sent something. Otherwise Err is why the read failed.
	Greeted bool
	Err     error
}

// Dial connects from the source address if it can, so that the server recognizes the member.
func Dial(ctx context.Context, source netip.Addr, at netip.AddrPort) (*Conn, error) {
	d := net.Dialer{Deadline: time.Now().Add(within)}
	if source.IsValid() && source.Is4() == at.Addr().Is4() {
		d.LocalAddr = net.TCPAddrFromAddrPort(netip.AddrPortFrom(source, 0))
	}
	c, err := d.DialContext(ctx, "tcp", at.String())
	if errors.Is(err, syscall.EADDRNOTAVAIL) && d.LocalAddr != nil { // the member is behind NAT
		d.LocalAddr = nil
		c, err = d.DialContext(ctx, "tcp", at.String())
	}
	if err != nil {
		return nil, err
	}
	_ = c.SetReadDeadline(d.Deadline) // it fails only on a closed connection
	return &Conn{Conn: c}, nil
}

func (c *Conn) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	if n > 0 && !c.Greeted {
		c.Greeted = true
		_ = c.SetReadDeadline(time.Time{})
	} else if !c.Greeted {
		c.Err = err
	}
	return n, err
}

// NotConnected is the result after an error of [Dial].
func NotConnected(err error) dbstate.Greeting {
	return dbstate.Greeting{Failure: Failure(err), Blocked: !errors.Is(err, syscall.ECONNREFUSED)}
}

// Failure words an error without the ports of the connection, which differ each time.
func Failure(err error) string {
	if errno, is := errors.AsType[syscall.Errno](err); is {
		return errno.Error()
	}
	switch {
	case errors.Is(err, os.ErrDeadlineExceeded), errors.Is(err, context.DeadlineExceeded):
		return "timed out"
	case errors.Is(err, io.EOF):
		return "the connection was closed"
	}
	return err.Error()
}

// gssEncRequest asks PostgreSQL 12 or newer for GSSAPI encryption. The server answers with one byte
// before it consults pg_hba.conf, and logs nothing if the client then leaves. After an accepted
// SSLRequest it would log the missing handshake.
var gssEncRequest = []byte{0, 0, 0, 8, 0x04, 0xd2, 0x16, 0x30}

// PostgreSQL gets the greeting of such a server.
func PostgreSQL(ctx context.Context, source netip.Addr, at netip.AddrPort) dbstate.Greeting {
	c, err := Dial(ctx, source, at)
	if err != nil {
		return NotConnected(err)
	}
	defer c.Close()
	defer context.AfterFunc(ctx, func() { c.Close() })()
	answer := make([]byte, 256) // an unread rest would turn the close into a reset
	if _, err = c.Write(gssEncRequest); err == nil {
		_, err = c.Read(answer)
	}
	switch {
	case err != nil:
		return dbstate.Greeting{Failure: Failure(err)}
	case answer[0] == 'E': // it can't start a process
		return dbstate.Greeting{Counted: true}
	case answer[0] != 'G' && answer[0] != 'N':
		return dbstate.Greeting{Failure: "another program answers", Counted: true}
	}
	return dbstate.Greeting{}
}
