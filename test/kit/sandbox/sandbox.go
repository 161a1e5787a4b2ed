// Package sandbox runs the calling program again, as root of new mount, network and PID
// namespaces with an empty /run. When the caller ends, even by SIGKILL, the kernel removes all
// that was started in there. It is no security boundary: the host's other files stay visible.
package sandbox

import (
	"context"
	"io"
	"os"
	"os/exec"
	"runtime"
	"syscall"
)

// stageVariable tells a process of the sandbox which one it is.
const (
	stageVariable = "SOLEVIP_SANDBOX"
	initStage     = "init"
	programStage  = "program"
)

// Sandbox says how the namespaces are created.
type Sandbox struct {
	UserNamespace bool // the rights come from a user namespace, in which the caller is root
}

// Inside reports whether this process runs in a sandbox that is ready.
func Inside() bool { return os.Getenv(stageVariable) == programStage }

// Run runs this program with other arguments, and waits until all its processes are gone. The
// program's main function must begin with [IsInit].
func (s Sandbox) Run(ctx context.Context, stdout, stderr io.Writer, args ...string) error {
	self, err := os.Executable()
	if err != nil {
		return err
	}
	cmd := exec.CommandContext(ctx, self, args...)
	cmd.Env = append(os.Environ(), stageVariable+"="+initStage)
	cmd.Stdout, cmd.Stderr = stdout, stderr
	attr := &syscall.SysProcAttr{
		Cloneflags: syscall.CLONE_NEWNS | syscall.CLONE_NEWNET | syscall.CLONE_NEWPID,
		Pdeathsig:  syscall.SIGKILL,
		Setsid:     true, // the terminal's signals go to the caller alone
	}
	if s.UserNamespace {
		attr.Cloneflags |= syscall.CLONE_NEWUSER
		attr.UidMappings = []syscall.SysProcIDMap{{HostID: os.Geteuid(), Size: 1}}
		attr.GidMappings = []syscall.SysProcIDMap{{HostID: os.Getegid(), Size: 1}}
	}
	cmd.SysProcAttr = attr
	runtime.LockOSThread() // Pdeathsig is sent when the starting thread ends
	defer runtime.UnlockOSThread()
	return cmd.Run()
}
