package proc

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"syscall"
	"testing"
	"time"
)

// live runs a process that another one replaces. In the role "first", it leaves a child and an open
// file behind. The second process reports what it finds.
func live(role string) {
	dir := os.Getenv("SOLEVIP_TEST_DAEMON")
	if role == "first" {
		child := exec.Command("sleep", "0.01")
		detach(child)
		_, err := syscall.Open("/dev/null", syscall.O_RDONLY, 0) // not marked to be closed
		if err == nil {
			err = child.Start()
		}
		if err == nil {
			err = Replace(func() []string {
				os.Setenv("SOLEVIP_TEST_LIFE", fmt.Sprint(os.Getpid()))
				return os.Environ()
			})
		}
		panic(err)
	}
	signal.Notify(make(chan os.Signal, 1), syscall.SIGHUP) // as the daemon does
	files, err := os.ReadDir("/proc/self/fd")
	if err != nil {
		panic(err)
	}
	for _, f := range files {
		if to, _ := os.Readlink("/proc/self/fd/" + f.Name()); to == "/dev/null" && f.Name() > "2" {
			fmt.Println("left open:", f.Name())
		}
	}
	if _, err := EndLeftovers(dir); err != nil {
		panic(err)
	}
	for deadline := time.Now().Add(time.Minute); len(children()) > 0 && time.Now().Before(deadline); {
		time.Sleep(time.Millisecond)
	}
	res, err := Run(context.Background(), Command{Path: os.Getenv("SOLEVIP_TEST_PROGRAM"), Env: Env()})
	fmt.Printf("process %s is %d; children %v; %s%v\n", role, os.Getpid(), children(), res.Output, err)
	os.Exit(0)
}

func children() (out []process) {
	for _, p := range processes() {
		if p.parent == os.Getpid() {
			out = append(out, p)
		}
	}
	return out
}

// TestAProcessIsReplaced by one with its number and without what it had open; its children don't stay as zombies, and programs are to hear
// every signal.
func TestAProcessIsReplaced(t *testing.T) {
	daemon := exec.Command(os.Args[0])
	daemon.Env = append(os.Environ(), "SOLEVIP_TEST_LIFE=first", "SOLEVIP_TEST_DAEMON="+filepath.Join(t.TempDir(), "programs"),
		"SOLEVIP_TEST_PROGRAM="+program(t, `grep -E 'SigBlk|SigIgn' /proc/self/status`))
	out, err := daemon.Output()
	pid := daemon.Process.Pid
	hangUp := make(chan os.Signal, 1)
	signal.Notify(hangUp, syscall.SIGHUP) // as the daemon does; whoever began the test may have it ignored
	defer signal.Stop(hangUp)
	signals, errSignals := exec.Command("grep", "-E", "SigBlk|SigIgn", "/proc/self/status").Output() // what this test itself was started with
	if errSignals != nil {
		t.Fatal(errSignals)
	}
	want := fmt.Sprintf("process %d is %d; children []; %s<nil>\n", pid, pid, signals)
	if got := string(out); err != nil || got != want {
		t.Errorf("%v, %q, want %q", err, got, want)
	}
}
