//go:build !linux

package rawio

import "net"

// Wrap returns c: only Linux has a stable interface for raw system calls.
func Wrap(c net.Conn) net.Conn { return c }

// Broken is false, because no connection is wrapped.
func Broken(net.Conn) bool { return false }
