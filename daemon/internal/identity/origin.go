package identity

import (
	"errors"
	"fmt"
	"strconv"

	"golang.org/x/sys/unix"

	"github.com/solevip/solevip/internal/host/proc"
)

// origin is where this process uses the state directory.
func (h Home) origin() (origin, error) {
	o := origin{Kernel: proc.BootID()}
	var err error
	if o.cookie, err = netCookie(); err != nil {
		return o, fmt.Errorf("network namespace: %w", err)
	}
	var s unix.Stat_t
	if err := unix.Stat(h.State, &s); err != nil {
		return o, fmt.Errorf("state directory %s: %w", h.State, err)
	}
	o.Directory, o.Device = s.Ino, uint64(s.Dev)
	if err := unix.Stat("/proc/thread-self/ns/net", &s); err == nil {
		o.Namespace = s.Ino
	}
	return o, nil
}

// netCookie identifies this process's network namespace. The kernel does not reuse it before a
// reboot. It is "" before Linux 5.14.
func netCookie() (string, error) {
	s, err := unix.Socket(unix.AF_UNIX, unix.SOCK_DGRAM|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		return "", err
	}
	defer unix.Close(s)
	cookie, err := unix.GetsockoptUint64(s, unix.SOL_SOCKET, unix.SO_NETNS_COOKIE)
	switch {
	case errors.Is(err, unix.ENOPROTOOPT):
		return "", nil
	case err != nil:
		return "", err
	}
	return strconv.FormatUint(cookie, 10), nil
}
