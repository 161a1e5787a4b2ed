package watchdog

import (
	"os"
	"path/filepath"
	"strings"

	"golang.org/x/sys/unix"
)

// system is the kernel's devices.
type system struct{}

func (system) open(path string) (file, error) {
	f, err := os.OpenFile(path, os.O_WRONLY, 0)
	if err != nil {
		return nil, err
	}
	return device{f}, nil
}

func (system) attribute(path, name string) (string, bool) {
	if real, err := filepath.EvalSymlinks(path); err == nil {
		path = real
	}
	node := filepath.Base(path)
	if node == "watchdog" { // the old name of the first one
		node = "watchdog0"
	}
	b, err := os.ReadFile(filepath.Join("/sys/class/watchdog", node, name))
	return strings.TrimSpace(string(b)), err == nil
}

// device is an open device, as linux/Documentation/watchdog/watchdog-api.rst has it.
type device struct{ *os.File }

func (d device) support() (support, error) {
	i, err := unix.IoctlGetWatchdogInfo(int(d.Fd()))
	if err != nil {
		return support{}, err
	}
	last, err := unix.IoctlGetUint32(int(d.Fd()), unix.WDIOC_GETBOOTSTATUS)
	return support{
		identity: unix.ByteSliceToString(i.Identity[:]), firmware: i.Version,
		setTimeout: i.Options&unix.WDIOF_SETTIMEOUT != 0, magicClose: i.Options&unix.WDIOF_MAGICCLOSE != 0,
		alarmOnly: i.Options&unix.WDIOF_ALARMONLY != 0,
		resetLast: err == nil && last&unix.WDIOF_CARDRESET != 0,
	}, nil
}

func (d device) setTimeout(seconds int) error {
	return unix.IoctlSetPointerInt(int(d.Fd()), unix.WDIOC_SETTIMEOUT, seconds)
}

func (d device) timeout() (int, error) {
	seconds, err := unix.IoctlGetUint32(int(d.Fd()), unix.WDIOC_GETTIMEOUT)
	return int(int32(seconds)), err
}

func (d device) feed() error { return unix.IoctlWatchdogKeepalive(int(d.Fd())) }
