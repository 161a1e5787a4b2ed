package proc

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"
)

// numberIn waits until a program has written a line with a process's number.
func numberIn(t *testing.T, file string) process {
	t.Helper()
	for end := time.Now().Add(time.Minute); time.Now().Before(end); time.Sleep(5 * time.Millisecond) {
		if text, _ := os.ReadFile(file); strings.HasSuffix(string(text), "\n") {
			pid, _ := strconv.Atoi(strings.TrimSpace(string(text)))
			if p, err := readProcess(pid); err == nil {
				return p
			}
		}
	}
	t.Fatalf("no process in %s", file)
	return process{}
}

func TestAProgramWhoseTimeIsUpMayCleanUp(t *testing.T) {
	for name, row := range map[string]struct {
		onTerm  string
		grace   time.Duration
		cause   error
		cleaned bool
	}{
		"and has failed all the same": {`echo >$0/cleaned; exit 0`, time.Hour, context.DeadlineExceeded, true},
		"but not for ever":            {"", 10 * time.Millisecond, context.DeadlineExceeded, false},
		"unless it is cancelled":      {`echo >$0/cleaned; exit 0`, time.Hour, context.Canceled, false},
	} {
		t.Run(name, func(t *testing.T) {
			dir := t.TempDir()
			// The child ignores SIGTERM, and is in a session of its own.
			script := `trap '` + row.onTerm + `' TERM; setsid sh -c 'trap "" TERM; echo $$ >$0/child; exec sleep 1000' $0 & wait`
			ctx, cancel := context.WithCancelCause(t.Context())
			failed, started := make(chan error), make(chan struct{})
			go func() {
				_, err := Run(ctx, Command{
					Path: "/bin/sh", Args: []string{"-c", script, dir}, Env: Env(), Grace: row.grace, KeepChildren: true,
					Started: func(int) { close(started) },
				})
				failed <- err
			}()
			child := numberIn(t, filepath.Join(dir, "child"))
			<-started // on a busy machine the script gets this far before Run knows its number
			cancel(row.cause)
			err := <-failed
			if hangs, is := errors.AsType[*Hanging](err); is { // a busy machine
				<-hangs.Ended
			}
			_, missing := os.Stat(filepath.Join(dir, "cleaned"))
			if !errors.Is(err, row.cause) || row.cleaned != (missing == nil) || child.exists() {
				t.Errorf("error %v; cleaned up: %t; its child lives: %t", err, missing == nil, child.exists())
			}
		})
	}
}

func TestADetachedProgramThatFailsLate(t *testing.T) {
	dir, late := t.TempDir(), make(chan error, 1)
	res, err := Run(t.Context(), Command{
		Path: "/bin/sh", Args: []string{"-c", `until [ -e $0/go ] || [ ! -d $0 ]; do sleep 0.05; done; echo a line && exit 3`, dir}, Env: Env(),
		Timeout: time.Nanosecond, Detached: &Detached{Failed: func(err error) { late <- err }},
	})
	if err != nil || res.Code != 0 {
		t.Fatalf("while it runs: exit status %d, %v", res.Code, err)
	}
	if err := os.WriteFile(filepath.Join(dir, "go"), nil, 0o600); err != nil {
		t.Fatal(err)
	}
	if err := <-late; !strings.Contains(err.Error(), "exit status 3") {
		t.Errorf("got %v", err)
	}
}

// A bad check ends with an error at every interval, and the machine may have thousands of processes.
func TestAGroupThatIsGoneIsNotSearchedFor(t *testing.T) {
	const noGroup = 1<<22 + 1 // above the highest pid_max
	search := testing.AllocsPerRun(3, func() { processes() })
	if got := testing.AllocsPerRun(3, func() { dyingIn([]int{noGroup}) }); got > search/4 {
		t.Errorf("%v allocations, and reading all processes takes %v", got, search)
	}
}
