package proc

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/procfs"

	"github.com/solevip/solevip/test/kit/deaddisk"
)

// endsAfterThaw wants a program to hang until the disk answers, and its call to be over at its end.
func endsAfterThaw(t *testing.T, subject string, pid int, disk string, thaw func()) {
	t.Helper()
	stuck := Stuck(subject)
	if want := fmt.Sprintf("process %d (mkdir", pid); stuck == nil || !strings.HasPrefix(stuck.Processes, want) {
		t.Fatalf("stuck is %v, want %s", stuck, want)
	}
	if other := Stuck("another group"); other != nil {
		t.Errorf("another subject waits for it: %v", other)
	}
	thaw()
	select {
	case <-stuck.Ended:
	case <-time.After(time.Minute):
		t.Fatal("it does not end")
	}
	if _, err := os.Stat(filepath.Join(disk, "late")); err != nil {
		t.Errorf("it has ended before its call: %v", err)
	}
	if stuck := Stuck(subject); stuck != nil {
		t.Errorf("after its end: %v", stuck)
	}
}

func TestAKilledProgramHasNotEndedWhileItsChildHangs(t *testing.T) {
	defer func(d time.Duration) { killGrace = d }(killGrace)
	killGrace = 300 * time.Millisecond
	for name, row := range map[string]struct {
		end    string
		cancel bool
	}{
		"it is cancelled":               {"wait", true},
		"somebody else kills the shell": {"kill -9 $$", false},
		"it kills its child, and fails": {"kill -9 $!; exit 1", false},
	} {
		t.Run(name, func(t *testing.T) {
			disk, thaw := deaddisk.New(t)
			pids := filepath.Join(t.TempDir(), "pids")
			ctx, cancel := context.WithCancel(For(t.Context(), name))
			defer cancel()
			path, ran := program(t, deaddisk.Mkdir(disk)+`; echo $! >"$1"; `+row.end), make(chan error)
			go func() {
				_, err := Run(ctx, Command{Path: path, Args: []string{pids}, Env: Env(), KeepChildren: true})
				ran <- err
			}()
			pid := awaitPids(t, pids, 1)[0]
			if row.cancel {
				cancel()
			}
			if _, hangs := errors.AsType[*Hanging](<-ran); !hangs {
				t.Error("it counts as ended")
			}
			endsAfterThaw(t, name, pid, disk, thaw)
		})
	}
}

// The first daemon dies in a hook, and the second one kills what is left of it. The third one has
// nothing but the second one's notes.
func TestLaterDaemonsKnowOfAKilledProcess(t *testing.T) {
	disk, thaw := deaddisk.New(t)
	notes, pids := filepath.Join(t.TempDir(), "programs"), filepath.Join(t.TempDir(), "pids")
	live := func(body string, until func()) {
		daemon := exec.Command(os.Args[0])
		daemon.Env = append(os.Environ(), "SOLEVIP_TEST_DAEMON="+notes, "SOLEVIP_TEST_PIDS="+pids, "SOLEVIP_TEST_PROGRAM="+program(t, body))
		if err := daemon.Start(); err != nil {
			t.Fatal(err)
		}
		defer daemon.Wait()
		defer daemon.Process.Kill()
		until()
	}
	live(deaddisk.Mkdir(disk)+`; echo $! >"$1"; wait`, func() {
		awaitPids(t, pids, 1)
		awaitText(t, filepath.Join(notes, "*"))
	})
	live("true", func() { awaitText(t, notes+".ended") })
	defer func() { noteDir = "" }()
	if _, err := EndLeftovers(notes); err != nil {
		t.Fatal(err)
	}
	if !Interrupted("db") {
		t.Error("the hook counts as finished")
	}
	endsAfterThaw(t, "db", awaitPids(t, pids, 1)[0], disk, thaw)
	if left, _ := os.ReadDir(notes); len(left) > 0 {
		t.Errorf("notes are left: %v", left)
	}
}

func TestAProcessWithTheNumberOfAKilledOneIsNotWaitedFor(t *testing.T) {
	self, err := readProcess(os.Getpid())
	if err != nil {
		t.Fatal(err)
	}
	notes := t.TempDir()
	for name, text := range map[string]string{
		fmt.Sprintf(killedName, self.pid, self.start-1): BootID() + "\nan earlier process",
		fmt.Sprintf(killedName, self.pid, self.start):   "another-boot\nan earlier kernel",
	} {
		if err := os.WriteFile(filepath.Join(notes, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	defer func() { noteDir = "" }()
	if _, err := EndLeftovers(notes); err != nil {
		t.Fatal(err)
	}
	for _, subject := range []string{"an earlier process", "an earlier kernel"} {
		if stuck := Stuck(subject); stuck != nil {
			select {
			case <-stuck.Ended:
			case <-time.After(30 * time.Second):
				t.Fatalf("%s is waited for: %v", subject, stuck)
			}
		}
	}
}

func TestAProcessHasEndedWithItsLastThread(t *testing.T) {
	for threads, ended := range map[int]bool{1: true, 2: false} {
		p := processOf(procfs.ProcStat{PID: 7, Comm: "a) b", State: "Z", NumThreads: threads, Starttime: 4711})
		if p.ended != ended || p.start != 4711 || p.name != "a) b" {
			t.Errorf("with %d threads: %+v", threads, p)
		}
	}
}
