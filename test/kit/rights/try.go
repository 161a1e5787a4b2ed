package rights

import (
	"os"
	"os/exec"
	"syscall"

	"golang.org/x/sys/unix"

	"github.com/solevip/solevip/internal/host/thread"
)

// tryMount relies on os/exec, which remounts the root as private in a new mount namespace.
func tryMount() error { return runWith(&syscall.SysProcAttr{Unshareflags: unix.CLONE_NEWNS}) }

func tryNetNamespace() error {
	var err error
	thread.Run(func() { err = configureNewNamespace() })
	if err != nil {
		return err
	}
	// A namespace gets its name by a mount below /run.
	if err := unix.Access("/run", unix.W_OK); err != nil {
		return &os.PathError{Op: "write", Path: "/run", Err: err}
	}
	return tryMount()
}

func configureNewNamespace() error {
	if err := unix.Unshare(unix.CLONE_NEWNET); err != nil {
		return err
	}
	fd, err := unix.Socket(unix.AF_INET, unix.SOCK_DGRAM|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		return err
	}
	defer unix.Close(fd)
	loopback, err := unix.NewIfreq("lo")
	if err != nil {
		return err
	}
	loopback.SetUint16(unix.IFF_UP)
	return unix.IoctlIfreq(fd, unix.SIOCSIFFLAGS, loopback)
}

func tryOtherUser() error {
	f, err := os.CreateTemp("", "solevip-rights-")
	if err != nil {
		return err
	}
	defer os.Remove(f.Name())
	defer f.Close()
	const nobody = 65534
	for _, id := range []int{nobody, 0} { // one of the two is not this user
		if err := unix.Fchown(int(f.Fd()), id, id); err != nil {
			return err
		}
	}
	return runWith(&syscall.SysProcAttr{Credential: &syscall.Credential{Uid: nobody, Gid: nobody}})
}

func runWith(attr *syscall.SysProcAttr) error {
	c := exec.Command("/bin/sh", "-c", ":")
	c.Dir, c.SysProcAttr = "/", attr
	return c.Run()
}
