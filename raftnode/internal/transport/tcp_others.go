//go:build !linux

package transport

import "syscall"

// userTimeout does nothing, because only Linux has TCP_USER_TIMEOUT. Keep-alive probes still work.
func (TCP) userTimeout(_, _ string, _ syscall.RawConn) error { return nil }
