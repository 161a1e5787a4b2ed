package header

import "golang.org/x/sys/unix"

// OnlyICMP6 returns a socket filter that blocks all other ICMPv6 types (RFC 3542 section 3.2).
func OnlyICMP6(kind int) *unix.ICMPv6Filter {
	var blocked unix.ICMPv6Filter
	for i := range blocked.Data {
		blocked.Data[i] = ^uint32(0)
	}
	blocked.Data[kind/32] &^= 1 << (kind % 32)
	return &blocked
}
