package host

import (
	"fmt"
	"os"
	"os/exec"
	"runtime"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/solevip/solevip/test/kit/need"
)

// TestEveryThreadIsInRealTime, those that exist and those that Go starts later. It is tried in a
// process of its own, which starts threads all the while.
func TestEveryThreadIsInRealTime(t *testing.T) {
	if os.Getenv(startsThreads) != "" {
		takesRealTime(t)
		return
	}
	need.Programs(t, "chrt")
	for _, row := range []struct{ name, given, want string }{
		{"as a service is started", "--other 0", "RR 10"},
		{"by a unit that has it in real time", "--rr 12", "RR 12"},
		{"by a unit that has chosen something else", "--batch 0", "BATCH 0"},
	} {
		t.Run(row.name, func(t *testing.T) {
			c := exec.Command("chrt", append(strings.Fields(row.given), os.Args[0], "-test.run=^"+t.Name()+"$", "-test.v")...)
			c.Env = append(os.Environ(), startsThreads+"=yes")
			out, err := c.CombinedOutput()
			switch {
			case strings.Contains(string(out), "not permitted"):
				need.Missing(t, "needs the right to use real-time scheduling")
			case err != nil, !strings.Contains(string(out), "\nall are "+row.want+"\n"):
				t.Errorf("want %s: %v\n%s", row.want, err, out)
			}
		})
	}
}

const startsThreads = "SOLEVIP_TEST_THREADS"

// takesRealTime is what the process of its own does.
func takesRealTime(t *testing.T) {
	var running sync.WaitGroup
	ended := make(chan bool)
	defer close(ended)
	start := func(n int) {
		for range n {
			running.Add(1)
			go func() {
				runtime.LockOSThread() // each has a thread of its own
				running.Done()
				<-ended
			}()
		}
	}
	start(100)
	if err := TakeRealTime(); err != nil {
		t.Fatal(err)
	}
	start(20)
	running.Wait()
	found := map[string]int{}
	threads, err := os.ReadDir("/proc/self/task")
	if err != nil {
		t.Fatal(err)
	}
	for _, thread := range threads {
		id, _ := strconv.Atoi(thread.Name())
		if is, err := unix.SchedGetAttr(id, 0); err == nil {
			found[fmt.Sprint(map[uint32]string{unix.SCHED_NORMAL: "OTHER", unix.SCHED_RR: "RR", unix.SCHED_BATCH: "BATCH"}[is.Policy], " ", is.Priority)]++
		}
	}
	if len(found) == 1 && len(threads) >= 120 {
		for is := range found {
			fmt.Printf("\nall are %s\n", is)
		}
		return
	}
	t.Errorf("%d threads: %v", len(threads), found)
}

// Go blocks all signals while it starts a thread, so this thread looks like one that is in
// clone(2).
func TestAThreadThatStartsAnotherIsWaitedFor(t *testing.T) {
	var finished atomic.Bool
	thread := make(chan int)
	go func() {
		runtime.LockOSThread()
		defer runtime.UnlockOSThread()
		var urgent, former unix.Sigset_t
		urgent.Val[0] = 1 << (unix.SIGURG - 1)
		_ = unix.PthreadSigmask(unix.SIG_BLOCK, &urgent, &former) // if it fails, so does the test
		thread <- unix.Gettid()
		time.Sleep(50 * time.Millisecond) // the kernel's signals know no virtual time
		finished.Store(true)
		_ = unix.PthreadSigmask(unix.SIG_SETMASK, &former, nil)
	}()
	awaitClones([]int{<-thread})
	if !finished.Load() {
		t.Error("it was not waited for")
	}
}
