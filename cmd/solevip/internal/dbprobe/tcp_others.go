//go:build !linux

package dbprobe

import "syscall"

// userTimeout does nothing here, like libpq's tcp_user_timeout.
func userTimeout(int) func(network, address string, c syscall.RawConn) error { return nil }
