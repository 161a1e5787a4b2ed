package sandbox

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
)

// IsInit reports whether this is the first process of a sandbox, which must call [Init] and exit.
func IsInit() bool { return os.Getpid() == 1 && os.Getenv(stageVariable) == initStage }

// Init prepares the mounts, runs the program, and returns its exit code.
func Init() (int, error) {
	self, err := os.Executable()
	if err != nil {
		return 1, err
	}
	if err := syscall.Mount("", "/", "", syscall.MS_REC|syscall.MS_PRIVATE, ""); err != nil {
		return 1, fmt.Errorf("mount in a new namespace: %w", err)
	}
	if err := syscall.Mount("proc", "/proc", "proc", syscall.MS_NOSUID|syscall.MS_NODEV|syscall.MS_NOEXEC, ""); err != nil {
		return 1, fmt.Errorf("mount /proc: %w", err)
	}
	if err := replaceRun(append(filepath.SplitList(os.Getenv("PATH")), self)); err != nil {
		return 1, fmt.Errorf("mount /run: %w", err)
	}
	os.Setenv(stageVariable, programStage)
	os.Setenv("TMPDIR", "/run")
	program, err := syscall.ForkExec(self, os.Args, &syscall.ProcAttr{Env: os.Environ(), Files: []uintptr{0, 1, 2}})
	if err != nil {
		return 1, fmt.Errorf("start %s: %w", self, err)
	}
	return reapUntil(program)
}

// replaceRun mounts a new /run, in which the given paths still exist. Some systems keep removable
// disks or their programs there.
func replaceRun(keep []string) error {
	old, err := os.Open("/run")
	if err != nil {
		return err
	}
	defer old.Close()
	if err := syscall.Mount("tmpfs", "/run", "tmpfs", 0, "mode=755"); err != nil {
		return err
	}
	for _, path := range keep {
		rest, below := strings.CutPrefix(path, "/run/")
		top, _, _ := strings.Cut(rest, "/")
		if !below || os.Mkdir("/run/"+top, 0o755) != nil { // it is there already
			continue
		}
		err := syscall.Mount(fmt.Sprintf("/proc/self/fd/%d/%s", old.Fd(), top), "/run/"+top, "", syscall.MS_BIND|syscall.MS_REC, "")
		if err != nil && !errors.Is(err, syscall.ENOENT) {
			return err
		}
	}
	return nil
}

// reapUntil collects orphaned processes until the program ends.
func reapUntil(program int) (int, error) {
	for {
		var status syscall.WaitStatus
		switch pid, err := syscall.Wait4(-1, &status, 0, nil); {
		case errors.Is(err, syscall.EINTR):
		case err != nil:
			return 1, err
		case pid == program && status.Signaled():
			return 128 + int(status.Signal()), nil
		case pid == program:
			return status.ExitStatus(), nil
		}
	}
}
