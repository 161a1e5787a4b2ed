package mariadb

import (
	"fmt"
	"os"
	"runtime"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/solevip/solevip/database/dbstate"
	"github.com/solevip/solevip/test/kit/tier"
)

// TestAServerThatIsSlowToExit holds its threads at their exit, as the freeing of much memory does.
func TestAServerThatIsSlowToExit(t *testing.T) {
	tier.Lab(t)
	a, b := newPair(t)
	p := a.hang()
	if s := a.Check(a.ctx()); !strings.Contains(text(s), "is not responding") {
		t.Errorf("while it hangs: %+v", s)
	}
	must(t, p.Signal(syscall.SIGCONT))
	threads, err := os.ReadDir(fmt.Sprintf("/proc/%d/task", p.ID))
	must(t, err)
	runtime.LockOSThread() // a tracer is a thread
	defer runtime.UnlockOSThread()
	var held []int
	for _, thread := range threads {
		if id, _ := strconv.Atoi(thread.Name()); id != p.ID {
			if _, _, errno := unix.Syscall6(unix.SYS_PTRACE, unix.PTRACE_SEIZE, uintptr(id), 0, unix.PTRACE_O_TRACEEXIT, 0, 0); errno == 0 {
				held = append(held, id)
			}
		}
	}
	must(t, p.Kill(a.ctx()))
	if s := a.Check(a.ctx()); !s.Exiting || s.Process != dbstate.ProcessRuns {
		t.Errorf("with %d threads left: %+v", len(held), s)
	}
	if _, err := b.CatchUp(b.ctx()); err != nil {
		t.Error(err)
	}
	for _, id := range held {
		unix.Wait4(id, nil, unix.WALL, nil)
		unix.PtraceDetach(id)
	}
	a.await("its socket closes", a.host.Gone)
	if s := a.Check(a.ctx()); s.Exiting || s.Process != dbstate.ProcessGone || !strings.Contains(text(s), "is not running") {
		t.Errorf("in the end: %+v", s)
	}
}
