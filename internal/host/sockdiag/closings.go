package sockdiag

import (
	"errors"
	"fmt"

	"golang.org/x/sys/unix"
)

// destroyGroups are SKNLGRP_INET_TCP_DESTROY and SKNLGRP_INET6_TCP_DESTROY, as a mask.
const destroyGroups = 1<<0 | 1<<2

// closingsBuffer has room for about a thousand reports. The kernel drops further ones.
const closingsBuffer = 512 << 10

// Closings receives the kernel's report on each TCP socket of one local port that ends, as "ss -E"
// does. Unlike TIME_WAIT, that doesn't depend on who closes first, and it has the socket's counters.
// It is not safe for concurrent use.
type Closings struct {
	fd     int
	buffer []byte
}

// WatchClosings subscribes in the network namespace of the calling thread.
func WatchClosings(port uint16) (*Closings, error) {
	fd, err := unix.Socket(unix.AF_NETLINK, unix.SOCK_RAW|unix.SOCK_CLOEXEC|unix.SOCK_NONBLOCK, unix.NETLINK_SOCK_DIAG)
	if err != nil {
		return nil, fmt.Errorf("socket diagnosis: %w", err)
	}
	filter := []unix.SockFilter{
		{Code: unix.BPF_LD | unix.BPF_H | unix.BPF_ABS, K: unix.NLMSG_HDRLEN + diagMessageID},
		{Code: unix.BPF_JMP | unix.BPF_JEQ | unix.BPF_K, K: uint32(port), Jf: 1},
		{Code: unix.BPF_RET | unix.BPF_K, K: 1 << 16},
		{Code: unix.BPF_RET | unix.BPF_K},
	}
	if unix.SetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_RCVBUFFORCE, closingsBuffer) != nil {
		_ = unix.SetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_RCVBUF, closingsBuffer) // as much as is allowed
	}
	program := unix.SockFprog{Len: uint16(len(filter)), Filter: &filter[0]}
	if err = unix.SetsockoptSockFprog(fd, unix.SOL_SOCKET, unix.SO_ATTACH_FILTER, &program); err == nil {
		err = unix.Bind(fd, &unix.SockaddrNetlink{Family: unix.AF_NETLINK, Groups: destroyGroups})
	}
	if err != nil {
		unix.Close(fd)
		return nil, fmt.Errorf("reports on closed sockets (CONFIG_INET_DIAG): %w", err)
	}
	return &Closings{fd, make([]byte, 4<<10)}, nil
}

// Read returns the connections that have ended since the last call. It doesn't wait.
func (c *Closings) Read() (all []Socket) {
	for range closingsBuffer >> 8 { // a busy server may fill the buffer as fast as it is read
		n, err := unix.Read(c.fd, c.buffer)
		if errors.Is(err, unix.ENOBUFS) || errors.Is(err, unix.EINTR) {
			continue
		} else if err != nil || n < unix.NLMSG_HDRLEN {
			break
		}
		s, whole := decode(unix.IPPROTO_TCP, c.buffer[unix.NLMSG_HDRLEN:n])
		if s.id = nil; whole && s.Remote.Port() != 0 {
			all = append(all, s)
		}
	}
	return all
}

// Close ends the subscription.
func (c *Closings) Close() error { return unix.Close(c.fd) }
