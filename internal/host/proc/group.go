package proc

import (
	"errors"
	"fmt"
	"os/exec"
	"runtime"
	"syscall"

	"golang.org/x/sys/unix"
)

// ownGroup has the program lead a new process group and run as its user. Unless it is detached, it
// dies with the thread that starts it.
func ownGroup(cmd *exec.Cmd, c Command) error {
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	if c.Detached == nil {
		cmd.SysProcAttr.Pdeathsig = syscall.SIGKILL
	}
	if as := c.User; as.other() {
		cmd.SysProcAttr.Credential = &syscall.Credential{Uid: as.uid, Gid: as.gid, Groups: as.groups}
	}
	return nil
}

// awaitExit returns when a child has ended, and leaves it to be reaped. It reports whether a
// signal ended it.
func awaitExit(pid int) (signalled bool, err error) {
	const exited = 1 // CLD_EXITED
	for {
		var info unix.Siginfo
		err := unix.Waitid(unix.P_PID, pid, &info, unix.WEXITED|unix.WNOWAIT, nil)
		if errors.Is(err, unix.EINTR) {
			continue
		}
		if err != nil {
			return false, fmt.Errorf("wait for process %d: %w", pid, err)
		}
		return info.Code != exited, nil
	}
}

// hasExited reports whether a child has ended and is not reaped yet.
func hasExited(pid int) bool {
	var info unix.Siginfo
	err := unix.Waitid(unix.P_PID, pid, &info, unix.WEXITED|unix.WNOWAIT|unix.WNOHANG, nil)
	return err == nil && info.Signo != 0
}

// killGroup kills every process of a group. None left is fine.
func killGroup(group int) { _ = unix.Kill(-group, unix.SIGKILL) }

func groupExists(group int) bool { return !errors.Is(unix.Kill(-group, 0), unix.ESRCH) }

// detach has a program go on when the daemon ends, and out of reach of signals to its group.
func detach(cmd *exec.Cmd) { cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true} }

// ordinarily starts a program that the kernel treats as any other service, though the daemon may
// come first.
func ordinarily(start func() error) error {
	return replaceable(func() error { return scheduled(start) })
}

// scheduled starts a program that the kernel schedules as any other: what a hook starts, a database
// perhaps, must not run in real time. The caller is bound to its thread, whose policy the program
// inherits.
func scheduled(start func() error) error {
	own, err := unix.SchedGetAttr(0, 0)
	if err != nil || own.Policy == unix.SCHED_NORMAL {
		return start()
	}
	normal := unix.SchedAttr{Size: unix.SizeofSchedAttr, Policy: unix.SCHED_NORMAL}
	if priority, err := unix.Getpriority(unix.PRIO_PROCESS, 0); err == nil { // 20 minus the nice value
		normal.Nice = int32(max(20-priority, 0)) // lowering it would need CAP_SYS_NICE
	}
	if err := unix.SchedSetAttr(0, &normal, 0); err != nil {
		return fmt.Errorf("leave real-time scheduling: %w", err)
	}
	defer func() {
		if unix.SchedSetAttr(0, own, 0) != nil { // a service manager may give real time, and not the right to take it
			runtime.LockOSThread() // once more than it is unlocked: the thread ends with the caller's goroutine, and no other one gets it
		}
	}()
	return start()
}
