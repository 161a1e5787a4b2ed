package local

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/prometheus/procfs"
	"golang.org/x/sys/unix"

	"github.com/solevip/solevip/database/dbstate"
	"github.com/solevip/solevip/database/internal/confine"
	"github.com/solevip/solevip/database/internal/gauge"
	"github.com/solevip/solevip/internal/host/proc"
	"github.com/solevip/solevip/internal/host/sockdiag"
)

// Process is one life of a process. A number alone may be somebody else's later. The zero Process
// never runs.
type Process struct {
	ID    int
	since uint64 // clock ticks from the machine's boot
}

// ProcessOf is the one that has a number now.
func ProcessOf(id int) Process {
	if id <= 0 {
		return Process{} // it runs in a container that we can't see into
	}
	stat := gauge.StatOf(id)
	if stat.State == "" || stat.State == "Z" || stat.State == "X" {
		return Process{}
	}
	return Process{id, stat.Born}
}

// Exiting reports whether its first thread has left its code, and the kernel is still taking the
// process down. Its sockets close last, after seconds if it had much memory.
func (p Process) Exiting() bool {
	stat := gauge.StatOf(p.ID)
	return stat.Born == p.since && stat.Exiting && (stat.State != "Z" || stat.Threads != 1)
}

// Listener is who listens at the other end of a unix socket; the kernel knows.
func Listener(conn net.Conn) Process {
	local, is := conn.(*net.UnixConn)
	if !is {
		return Process{}
	}
	raw, err := local.SyscallConn()
	if err != nil {
		return Process{}
	}
	var peer *unix.Ucred
	raw.Control(func(fd uintptr) { peer, err = unix.GetsockoptUcred(int(fd), unix.SOL_SOCKET, unix.SO_PEERCRED) })
	if err != nil || peer == nil {
		return Process{}
	}
	return ProcessOf(int(peer.Pid))
}

// In are the processes of a program that work in a folder. Folders are compared, not their names: a
// server in a container may work in another one of the same name.
func In(folder string, programs ...string) []Process {
	var out []Process
	for _, id := range gauge.Processes() {
		if !slices.Contains(programs, programOf(id)) {
			continue
		}
		if p := ProcessOf(id); p.WorksIn(folder) && p.Runs() {
			out = append(out, p)
		}
	}
	return out
}

// programOf is "" for a process that is gone. Package os would take twice the system calls, for each
// process of the machine.
func programOf(id int) string {
	fd, err := unix.Open("/proc/"+strconv.Itoa(id)+"/comm", unix.O_RDONLY|unix.O_CLOEXEC, 0)
	if err != nil {
		return ""
	}
	defer unix.Close(fd)
	var name [64]byte
	n, _ := unix.Read(fd, name[:])
	return strings.TrimSpace(string(name[:max(n, 0)]))
}

// WorksIn reports whether the process works in a data directory, and may be its server. The
// server's user can name any process in a pid file, and can make the directory a link. So the
// process must be that user's, or a MariaDB or MySQL that root has started in that user's
// directory.
func (p Process) WorksIn(folder string) bool {
	here, err1 := os.Stat(folder)
	there, err2 := os.Stat(fmt.Sprintf("/proc/%d/cwd", p.ID))
	if err1 != nil || err2 != nil || !os.SameFile(here, there) {
		return false
	}
	if confine.To(folder).Runs(p.ID) {
		return true
	}
	uid, err := confine.UserOfProcess(p.ID)
	return err == nil && uid == 0 && confine.To(folder).Owns(here) && slices.Contains(mayRunAsRoot, programOf(p.ID))
}

var mayRunAsRoot = []string{"mariadbd", "mysqld"}

// Runs reports whether it hasn't ended.
func (p Process) Runs() bool { return p.ID != 0 && ProcessOf(p.ID) == p }

// IsInit reports whether it is PID 1, which is never signalled.
func (p Process) IsInit() bool { return p.ID == 1 }

// Signal sends a signal, and never to another process that has its number now.
func (p Process) Signal(sig unix.Signal) error {
	fd, err := p.open()
	if err != nil || fd < 0 {
		return err
	}
	defer unix.Close(fd)
	return p.signal(fd, sig)
}

func (p Process) open() (int, error) {
	if p.IsInit() {
		return -1, errors.New("process 1 is never signalled")
	}
	fd, err := unix.PidfdOpen(p.ID, 0)
	switch {
	case errors.Is(err, unix.ESRCH):
		return -1, nil
	case err != nil:
		return -1, fmt.Errorf("signal to process %d: %w", p.ID, err)
	case !p.Runs(): // compared after the file names the process, so the signal can't reach another one
		unix.Close(fd)
		return -1, nil
	}
	return fd, nil
}

func (p Process) signal(fd int, sig unix.Signal) error {
	if err := unix.PidfdSendSignal(fd, sig, nil, 0); err != nil && !errors.Is(err, unix.ESRCH) {
		return fmt.Errorf("signal to process %d: %w", p.ID, err)
	}
	return nil
}

// Kill ends it, and returns when it is gone.
func (p Process) Kill(ctx context.Context) error {
	fd, err := p.open()
	if err != nil || fd < 0 {
		return err
	}
	defer unix.Close(fd)
	if err := p.signal(fd, unix.SIGKILL); err != nil {
		return err
	}
	for {
		n, err := unix.Poll([]unix.PollFd{{Fd: int32(fd), Events: unix.POLLIN}}, 20)
		switch {
		case n > 0 || !p.Runs():
			return nil
		case err != nil && !errors.Is(err, unix.EINTR):
			return fmt.Errorf("wait for the end of process %d: %w", p.ID, err)
		case ctx.Err() != nil:
			return fmt.Errorf("process %d was killed but has not exited: %w", p.ID, context.Cause(ctx))
		}
	}
}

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
	targets, _ := proc.Read(p.ID, procfs.Proc.FileDescriptorTargets)
	return slices.Contains(targets, fmt.Sprintf("socket:[%d]", inode))
}

// KillCommand does the work of [database.Process] for a server's process.
func (p Process) KillCommand() string {
	if !p.Runs() {
		return ""
	}
	return fmt.Sprintf("kill -9 %d", p.ID)
}

// replicaSockets spares the kernel a search of all sockets at each call of Streams.
var replicaSockets sockdiag.Tracker

// Streams measures the connections from a server's port to those of its replicas.
func Streams(port string, replicas []string) (all []dbstate.Stream, err error) {
	kernel, err := sockdiag.Dial()
	if err != nil {
		return nil, err
	}
	defer kernel.Close()
	local, _ := strconv.ParseUint(port, 10, 16)
	for _, replica := range slices.Compact(slices.Sorted(slices.Values(replicas))) {
		remote, invalid := strconv.ParseUint(replica, 10, 16)
		if invalid != nil { // a replica on a Unix socket has no port
			continue
		}
		sockets, failed := replicaSockets.Between(kernel, time.Now(), uint16(local), uint16(remote))
		err = errors.Join(err, failed)
		for _, s := range sockets {
			all = append(all, dbstate.Stream{To: s.Remote, Delivered: s.Delivered, Queued: s.Queued})
		}
	}
	return all, err
}
