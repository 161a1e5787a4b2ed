package lab

import (
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"runtime"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/vishvananda/netns"
	"golang.org/x/sys/unix"
)

const netnsDir = "/run/netns"

// inside runs f on a thread that is in a network namespace. Sockets that f opens and processes
// that it starts stay there; f itself must not start goroutines that need the namespace.
func inside(name string, f func() error) error {
	done := make(chan error, 1)
	go func() { done <- insideLocked(name, f) }()
	return <-done
}

// Listen listens in one of the lab's namespaces.
func (l *Lab) Listen(part, address string) (on net.Listener, err error) {
	err = inside(l.Namespace(part), func() (err error) {
		on, err = net.Listen("tcp", address)
		return err
	})
	return on, err
}

// insideLocked switches a thread of its own. It is never the process's first one: that thread's
// namespace is what /proc shows as the process's, and [processes] goes by it.
func insideLocked(name string, f func() error) error {
	runtime.LockOSThread()
	if unix.Gettid() == unix.Getpid() {
		defer runtime.UnlockOSThread() // held meanwhile, so that the next goroutine gets another
		return inside(name, f)
	}
	home, err := netns.Get()
	if err != nil {
		return fmt.Errorf("own network namespace: %w", err)
	}
	defer home.Close()
	there, err := netns.GetFromName(name)
	if err != nil {
		return fmt.Errorf("network namespace %s: %w", name, err)
	}
	defer there.Close()
	if err := netns.Set(there); err != nil {
		return fmt.Errorf("network namespace %s: %w", name, err)
	}
	err = f()
	if back := netns.Set(home); back != nil {
		return errors.Join(err, back) // still locked: the thread ends with this goroutine
	}
	runtime.UnlockOSThread()
	return err
}

// makeNamespace makes an empty namespace with a name, as `ip netns add` does.
func makeNamespace(name string) error {
	if err := shareNetnsDir(); err != nil {
		return fmt.Errorf("make network namespace %s: %s: %w", name, netnsDir, err)
	}
	done := make(chan error, 1)
	go func() {
		runtime.LockOSThread() // never unlocked: the thread is in the new namespace and ends here
		if unix.Gettid() == unix.Getpid() {
			done <- makeNamespace(name)
			runtime.UnlockOSThread()
			return
		}
		h, err := netns.NewNamed(name)
		if err == nil {
			err = h.Close()
		}
		done <- err
	}()
	if err := <-done; err != nil {
		return fmt.Errorf("make network namespace %s: %w", name, err)
	}
	return nil
}

// shareNetnsDir makes the directory a shared mount, under the same lock as `ip netns add`. Otherwise
// the first use of that command would mount over our namespaces, and they could not be deleted.
func shareNetnsDir() error {
	if err := os.MkdirAll(netnsDir, 0o755); err != nil {
		return err
	}
	dir, err := os.Open(netnsDir)
	if err != nil {
		return err
	}
	defer dir.Close()
	if err := unix.Flock(int(dir.Fd()), unix.LOCK_EX); err != nil {
		return err
	}
	share := func() error { return unix.Mount("", netnsDir, "none", unix.MS_SHARED|unix.MS_REC, "") }
	if err := share(); !errors.Is(err, unix.EINVAL) { // EINVAL: it is no mount point yet
		return err
	}
	if err := unix.Mount(netnsDir, netnsDir, "none", unix.MS_BIND|unix.MS_REC, ""); err != nil {
		return err
	}
	return share()
}

// namespacesOf lists the parts of a lab that exist, also when its files are gone.
func namespacesOf(lab string) ([]string, error) {
	entries, err := os.ReadDir(netnsDir)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	var parts []string
	for _, e := range entries {
		part, ok := strings.CutPrefix(e.Name(), namespace(lab, ""))
		if ok && isPart(part) {
			parts = append(parts, part)
		}
	}
	return parts, nil
}

// isPart keeps lab "a" from taking the namespaces of lab "a-b" for its own.
func isPart(part string) bool {
	if part == "sw" {
		return true
	}
	for _, p := range largest.ports() {
		if p.name == part {
			return true
		}
	}
	return false
}

// processes lists the processes in a namespace. A simulated machine is just that: every process
// in its network namespace, whoever started it and however it detached itself.
func processes(ns string) ([]int, error) {
	var want unix.Stat_t
	if err := unix.Stat(netnsDir+"/"+ns, &want); err != nil {
		return nil, fmt.Errorf("network namespace %s: %w", ns, err)
	}
	proc, err := os.Open("/proc")
	if err != nil {
		return nil, err
	}
	defer proc.Close()
	names, err := proc.Readdirnames(-1)
	if err != nil {
		return nil, err
	}
	var pids []int
	for _, name := range names {
		pid, err := strconv.Atoi(name)
		if err != nil || pid == os.Getpid() {
			continue
		}
		var st unix.Stat_t // a process that ended, or a zombie, has no namespace
		if unix.Stat("/proc/"+name+"/ns/net", &st) == nil && st.Ino == want.Ino && st.Dev == want.Dev {
			pids = append(pids, pid)
		}
	}
	return pids, nil
}

// killAll kills every process in a namespace, and those that they started meanwhile, and
// returns when none is left.
func killAll(ns string) error {
	return killListed("network namespace "+ns, func() ([]int, error) { return processes(ns) })
}

// killListed kills processes until list returns none.
func killListed(where string, list func() ([]int, error)) error {
	for deadline := time.Now().Add(10 * time.Second); ; {
		pids, err := list()
		if errors.Is(err, fs.ErrNotExist) || err == nil && len(pids) == 0 {
			return nil
		}
		if err != nil {
			return err
		}
		if time.Now().After(deadline) {
			return fmt.Errorf("%s: processes %v won't die", where, pids)
		}
		// All stand still before any dies: keepalived's worker is told when its parent does, and would say goodbye.
		for _, sig := range []syscall.Signal{syscall.SIGSTOP, syscall.SIGKILL} {
			for _, pid := range pids {
				syscall.Kill(pid, sig)
			}
		}
		time.Sleep(time.Millisecond) // a killed process leaves its namespace a moment later
	}
}

// signalAll sends a signal to every process in a namespace.
func signalAll(ns string, sig syscall.Signal) error {
	return signalListed("network namespace "+ns, func() ([]int, error) { return processes(ns) }, sig)
}

// signalListed sends a signal to every process that list returns.
func signalListed(where string, list func() ([]int, error), sig syscall.Signal) error {
	pids, err := list()
	if err != nil {
		return err
	}
	if len(pids) == 0 {
		return fmt.Errorf("%s: no process to send %v to", where, sig)
	}
	var errs []error
	for _, pid := range pids {
		if err := syscall.Kill(pid, sig); err != nil && !errors.Is(err, syscall.ESRCH) {
			errs = append(errs, fmt.Errorf("send %v to process %d: %w", sig, pid, err))
		}
	}
	return errors.Join(errs...)
}

// deleteNamed removes a namespace's name; the kernel removes the rest when nothing uses it.
func deleteNamed(name string) error {
	if err := netns.DeleteNamed(name); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("delete network namespace %s: %w", name, err)
	}
	return nil
}
