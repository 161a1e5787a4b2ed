package proc

import (
	"errors"
	"os"
	"os/exec"
	"strconv"
	"syscall"
	"testing"

	"github.com/solevip/solevip/test/kit/need"
)

// Programs of another network namespace belong to another node, even if that has the same name.
func TestRunsLooksInThisNetworkOnly(t *testing.T) {
	need.NetNamespaces(t)
	for elsewhere, want := range map[uintptr]bool{0: true, syscall.CLONE_NEWNET: false} {
		p := exec.Command("sh", "-c", "echo; read never")
		p.Env = []string{"SOLEVIP_TEST_RUNS=" + strconv.Itoa(os.Getpid())}
		p.SysProcAttr = &syscall.SysProcAttr{Cloneflags: elsewhere}
		_, errIn := p.StdinPipe()
		out, errOut := p.StdoutPipe()
		if err := errors.Join(errIn, errOut, p.Start()); err != nil {
			t.Fatal(err)
		}
		// Start may return before the kernel has given the program its environment.
		if _, err := out.Read(make([]byte, 1)); err != nil {
			t.Error(err)
		}
		if got := Runs(p.Env[0]); got != want {
			t.Errorf("in another network namespace: %v; found: %v, want %v", elsewhere != 0, got, want)
		}
		_ = p.Process.Kill()
		_ = p.Wait()
	}
}
