package agent

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"syscall"
	"testing"

	"github.com/solevip/solevip/test/kit/rights"
)

// TestMain runs the tests on a copy of this machine's files, and without a network: agents keep
// tokens in files, and ask clouds. Where that can't be had, the tests that need it are skipped.
func TestMain(m *testing.M) {
	if dir := os.Getenv(apart); dir != "" {
		if err := os.Chdir(dir); err != nil {
			panic(err)
		}
		os.Exit(m.Run())
	}
	code, err := runApart()
	if err != nil {
		fmt.Fprintln(os.Stderr, "agents run on this machine's own files:", err)
		code = m.Run()
	}
	os.Exit(code)
}

func runApart() (code int, err error) {
	if err := rights.NetNamespaces(); err != nil {
		return 0, err
	}
	dir, err := os.Getwd()
	if err != nil {
		return 0, err
	}
	self, err := os.Executable()
	if err != nil {
		return 0, err
	}
	runtime.LockOSThread() // whose end would be the child's
	args := append([]string{filepath.Join(dir, "testdata/apart.sh"), filepath.Join(dir, "../.."), self}, os.Args[1:]...)
	c := exec.Command("/bin/sh", args...)
	c.Stdin, c.Stdout, c.Stderr = os.Stdin, os.Stdout, os.Stderr
	c.Env = append(os.Environ(), apart+"="+dir)
	c.SysProcAttr = &syscall.SysProcAttr{Cloneflags: syscall.CLONE_NEWNS | syscall.CLONE_NEWNET, Pdeathsig: syscall.SIGKILL}
	err = c.Run()
	const notHere = 125
	if code = c.ProcessState.ExitCode(); code > 0 && code != notHere {
		return code, nil
	}
	return code, err
}
