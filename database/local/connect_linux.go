package local

import (
	"errors"
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"slices"

	"golang.org/x/sys/unix"

	"github.com/solevip/solevip/internal/host/sockdiag"
)

// Disconnect has the process's TCP connections to an address fail at once, established or not.
func (p Process) Disconnect(to netip.AddrPort) error {
	kernel, err := sockdiag.Dial()
	if err != nil {
		return err
	}
	defer kernel.Close()
	to = netip.AddrPortFrom(to.Addr().Unmap().WithZone(""), to.Port())
	all, err := kernel.List(unix.IPPROTO_TCP, func(s sockdiag.Socket) bool { return s.Remote == to && p.hasSocket(s.Inode) })
	_, failed := kernel.Destroy(all)
	return errors.Join(err, failed)
}

func (p Process) hasSocket(inode uint32) bool {
	files, _ := filepath.Glob(fmt.Sprintf("/proc/%d/fd/*", p.ID))
	socket := fmt.Sprintf("socket:[%d]", inode)
	return slices.ContainsFunc(files, func(file string) bool {
		target, _ := os.Readlink(file)
		return target == socket
	})
}
