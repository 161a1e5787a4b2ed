// Package portfilter limits the local addresses at which another process accepts TCP connections on
// a wildcard socket. It doesn't decide which addresses those are.
//
// The filter is a classic BPF program on the listening socket itself. It lasts as long as that
// socket, and needs neither a daemon nor the firewall. A socket can get it only once it exists, so
// an nftables table applies the same rule while the server starts.
package portfilter

import (
	"errors"
	"fmt"
	"net/netip"
	"os"
	"slices"

	"github.com/prometheus/procfs"
	"golang.org/x/sys/unix"

	"github.com/solevip/solevip/internal/host/sockdiag"
)

// Listener is a listening TCP socket.
type Listener struct {
	Address netip.AddrPort
	// DualStack says that an IPv6 wildcard also accepts IPv4.
	DualStack bool
	inode     uint32
}

// Listeners lists the sockets that listen on some ports, in a stable order.
func Listeners(ports ...uint16) (all []Listener, err error) {
	sockets, err := sockdiag.Listening(ports...)
	for _, s := range sockets {
		all = append(all, Listener{s.Local, s.Local.Addr() == netip.IPv6Unspecified() && !s.OnlyIPv6, s.Inode})
	}
	slices.SortFunc(all, func(a, b Listener) int { return int(int64(a.inode) - int64(b.inode)) })
	return all, err
}

// InUse lists the local addresses of the connections to some ports.
func InUse(ports ...uint16) (all []netip.Addr, err error) {
	c, err := sockdiag.Dial()
	if err != nil {
		return nil, err
	}
	defer c.Close()
	sockets, err := c.List(unix.IPPROTO_TCP, func(s sockdiag.Socket) bool {
		return !s.HalfOpen && slices.Contains(ports, s.Local.Port())
	})
	for _, s := range sockets {
		all = append(all, s.Local.Addr())
	}
	return all, err
}

// Attach makes the wildcard sockets among the listeners ignore new connections, except to the
// allowed addresses. It replaces an earlier filter. Open connections are not affected.
func Attach(listeners []Listener, allowed []netip.Prefix) error {
	code := program(allowed)
	if len(code) > unix.BPF_MAXINSNS {
		return fmt.Errorf("%d addresses are too many for a socket filter", len(allowed))
	}
	for _, l := range listeners {
		if !l.Address.Addr().IsUnspecified() {
			continue
		}
		fd, err := borrow(l.inode)
		if err == nil {
			err = unix.SetsockoptSockFprog(fd, unix.SOL_SOCKET, unix.SO_ATTACH_FILTER,
				&unix.SockFprog{Len: uint16(len(code)), Filter: &code[0]})
			_ = unix.Close(fd)
		}
		if err != nil {
			return fmt.Errorf("filter for the socket on %v: %w", l.Address, err)
		}
	}
	return nil
}

// borrow duplicates another process's descriptor of a socket. The caller must close it soon, because
// the socket listens until then.
func borrow(inode uint32) (fd int, err error) {
	link := fmt.Sprintf("socket:[%d]", inode)
	err = errors.New("no process with that socket is visible (this needs CAP_SYS_PTRACE and CAP_DAC_READ_SEARCH)")
	all, _ := procfs.AllProcs()
	for _, p := range all {
		descriptors, _ := p.FileDescriptors() // the process may end meanwhile
		for _, theirs := range descriptors {
			if target, _ := os.Readlink(fmt.Sprintf("/proc/%d/fd/%d", p.PID, theirs)); target != link {
				continue
			}
			if fd, err = duplicate(p.PID, int(theirs), inode); err == nil {
				return fd, nil
			}
		}
	}
	return -1, err
}

func duplicate(pid, theirs int, inode uint32) (int, error) {
	process, err := unix.PidfdOpen(pid, 0)
	if err != nil {
		return -1, os.NewSyscallError("pidfd_open", err)
	}
	defer unix.Close(process)
	fd, err := unix.PidfdGetfd(process, theirs, 0)
	if err != nil {
		return -1, os.NewSyscallError("pidfd_getfd", err)
	}
	var stat unix.Stat_t
	if unix.Fstat(fd, &stat) != nil || stat.Mode&unix.S_IFMT != unix.S_IFSOCK || stat.Ino != uint64(inode) {
		_ = unix.Close(fd)
		return -1, errors.New("the process has closed the socket")
	}
	return fd, nil
}
