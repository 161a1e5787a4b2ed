package proc

import (
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/solevip/solevip/test/kit/need"
)

// TestMain plays a daemon that runs a program, when it is told to.
func TestMain(m *testing.M) {
	if role := os.Getenv("SOLEVIP_TEST_LIFE"); role != "" {
		live(role)
	}
	if dir := os.Getenv("SOLEVIP_TEST_DAEMON"); dir != "" {
		if _, err := EndLeftovers(dir); err != nil {
			panic(err)
		}
		Run(For(context.Background(), "db"), Command{Path: os.Getenv("SOLEVIP_TEST_PROGRAM"), Args: []string{os.Getenv("SOLEVIP_TEST_PIDS")}, Env: Env(), KeepChildren: true})
		os.WriteFile(dir+".ended", []byte("ended"), 0o600)
		time.Sleep(time.Hour)
	}
	os.Exit(m.Run())
}

// awaitText waits until a file that matches the pattern is not empty.
func awaitText(t *testing.T, pattern string) {
	t.Helper()
	for deadline := time.Now().Add(30 * time.Second); time.Now().Before(deadline); time.Sleep(time.Millisecond) {
		if files, _ := filepath.Glob(pattern); len(files) > 0 {
			if text, _ := os.ReadFile(files[0]); len(text) > 0 {
				return
			}
		}
	}
	t.Errorf("nothing was written to %s", pattern)
}

// TestLeftoversOfADeadDaemonAreEnded: a promotion that a killed daemon had begun must not go on after the next one demoted. What a hook
// that ended had started stays. One child is in a session of its own, as su -c makes one.
func TestLeftoversOfADeadDaemonAreEnded(t *testing.T) {
	for name, row := range map[string]struct {
		end  string
		gone bool
	}{"in the middle of a hook": {"wait", true}, "after it": {"exit 0", false}} {
		t.Run(name, func(t *testing.T) {
			dir := t.TempDir()
			notes, pids := filepath.Join(dir, "programs"), filepath.Join(dir, "pids")
			daemon := exec.Command(os.Args[0])
			daemon.Env = append(os.Environ(), "SOLEVIP_TEST_DAEMON="+notes, "SOLEVIP_TEST_PIDS="+pids,
				"SOLEVIP_TEST_PROGRAM="+program(t, `(sleep 1000 & echo $! >>"$1"; setsid sh -c 'echo $$ >>'"$1"'; exec sleep 1000'; true) >/dev/null 2>&1 & `+row.end))
			if err := daemon.Start(); err != nil {
				t.Fatal(err)
			}
			all := awaitPids(t, pids, 2)
			if row.gone {
				awaitText(t, filepath.Join(notes, "*")) // the program may be faster than its note
			} else {
				awaitText(t, notes+".ended")
			}
			daemon.Process.Kill()
			daemon.Wait()
			for _, pid := range all {
				if err := syscall.Kill(pid, 0); err != nil {
					t.Fatalf("process %d ended with the daemon, so this tests nothing: %v", pid, err)
				}
			}
			ended, err := EndLeftovers(notes)
			defer func() { noteDir = "" }()
			if err != nil || (ended > 0) != row.gone {
				t.Errorf("ended %d, %v", ended, err)
			}
			for _, pid := range all {
				if row.gone {
					gone(t, pid)
				} else if err := syscall.Kill(pid, syscall.SIGKILL); err != nil {
					t.Errorf("process %d, which may stay: %v", pid, err)
				}
			}
		})
	}
}

// TestProgramsDoNotRunInRealTime: the daemon's unit has it in real time, with all its threads, and a database is not to be.
func TestProgramsDoNotRunInRealTime(t *testing.T) {
	runtime.LockOSThread() // never unlocked: the thread, and those that it starts, end with the test
	if err := unix.SchedSetAttr(0, &unix.SchedAttr{Size: unix.SizeofSchedAttr, Policy: unix.SCHED_RR, Priority: 1}, 0); err != nil {
		need.Missing(t, "no right to real time: %v", err)
	}
	err := ordinarily(func() error {
		out, err := exec.Command("chrt", "-p", "0").CombinedOutput()
		if !strings.Contains(string(out), "SCHED_OTHER") {
			t.Errorf("a program starts with %s", out)
		}
		return err
	})
	if own, errOwn := unix.SchedGetAttr(0, 0); err != nil || errOwn != nil || own.Policy != unix.SCHED_RR {
		t.Errorf("afterwards the thread has %+v (%v, %v)", own, errOwn, err)
	}
}

// TestThreadThatMayNotReturnToRealTimeEnds: else the daemon would lose its priority bit by bit, with each program that it runs.
func TestThreadThatMayNotReturnToRealTimeEnds(t *testing.T) {
	began := make(chan int)
	var lose func()
	lose = func() {
		runtime.LockOSThread()
		defer runtime.UnlockOSThread()    // as Run does
		if unix.Gettid() == os.Getpid() { // the first thread can't end: another one, while this is taken
			ended := make(chan bool)
			go func() { defer close(ended); lose() }()
			<-ended
			return
		}
		defer close(began)
		if unix.SchedSetAttr(0, &unix.SchedAttr{Size: unix.SizeofSchedAttr, Policy: unix.SCHED_RR, Priority: 1}, 0) != nil {
			return
		}
		if err := unix.Setpriority(unix.PRIO_PROCESS, 0, 19); err != nil { // as under nice(1)
			t.Error(err)
		}
		version, own := unix.CapUserHeader{Version: unix.LINUX_CAPABILITY_VERSION_3}, [2]unix.CapUserData{}
		if err := unix.Capget(&version, &own[0]); err != nil {
			t.Error(err)
		}
		own[0].Effective &^= 1 << unix.CAP_SYS_NICE
		if err := unix.Capset(&version, &own[0]); err != nil {
			t.Error(err)
		}
		if err := ordinarily(func() error { return nil }); err != nil {
			t.Error(err)
		}
		if unix.SchedSetAttr(0, &unix.SchedAttr{Size: unix.SizeofSchedAttr, Policy: unix.SCHED_RR, Priority: 1}, 0) == nil {
			runtime.LockOSThread() // no other test may get this thread
			return                 // RLIMIT_RTPRIO allows it
		}
		began <- unix.Gettid()
	}
	go lose()
	thread, lost := <-began
	if !lost {
		need.Missing(t, "needs the right to real time, and to lose it")
	}
	path := filepath.Join("/proc/self/task", strconv.Itoa(thread))
	for deadline := time.Now().Add(30 * time.Second); time.Now().Before(deadline); time.Sleep(time.Millisecond) {
		if _, err := os.Stat(path); err != nil {
			return
		}
	}
	t.Errorf("thread %d is still there", thread)
}

// TestTimeLimitReachesThoseWhoLeftTheGroup: "su postgres -c" is how hooks promote a database, and makes a session of its own.
func TestTimeLimitReachesThoseWhoLeftTheGroup(t *testing.T) {
	need.OtherUsers(t)
	pids := filepath.Join(t.TempDir(), "pids")
	path := program(t, `su -s /bin/sh nobody -c 'echo $$; exec sleep 1000' >>"$1"`)
	ctx, cancel := context.WithCancel(t.Context())
	go func() {
		awaitPids(t, pids, 1)
		cancel()
	}()
	if _, err := Run(ctx, Command{Path: path, Args: []string{pids}, Env: Env()}); err == nil {
		t.Error("it ended well")
	}
	gone(t, awaitPids(t, pids, 1)[0])
}

// A shell that outlives its child by a moment runs its next command, or ends as if all went well.
func TestParentsAreKilledBeforeTheirChildren(t *testing.T) {
	all := []process{ // as /proc sorts them, after the numbers have wrapped around
		{pid: 300, parent: 32767, group: 32766},
		{pid: 301, parent: 300, group: 301},
		{pid: 302, parent: 1, group: 302},
		{pid: 32766, parent: 1, group: 32766},
		{pid: 32767, parent: 32766, group: 32766},
	}
	if got, want := tree(all, 32766, ""), []int{32766, 32767, 300, 301}; !slices.Equal(got, want) {
		t.Errorf("order %v, want %v", got, want)
	}
}
