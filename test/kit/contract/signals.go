package contract

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/solevip/solevip/database/local"
)

// Crash does the work of [Member.Crash] for a real server's processes. It stops them all first, so
// that none reacts to the end of another.
func Crash(ctx context.Context, processes ...local.Process) (err error) {
	processes = slices.DeleteFunc(processes, func(p local.Process) bool { return !p.Runs() })
	for _, p := range processes {
		_ = p.Signal(syscall.SIGSTOP) // it may have ended by itself
	}
	for _, p := range processes {
		err = errors.Join(err, p.Kill(ctx))
	}
	return err
}

// Freeze does the work of [Member.Freeze]. Threads go on until one of them has taken the signal, so
// it waits for each.
func Freeze(ctx context.Context, processes ...local.Process) error {
	for _, p := range processes {
		if err := p.Signal(syscall.SIGSTOP); err != nil && p.Runs() {
			return err
		}
		for ; p.Runs() && !stopped(p); time.Sleep(pause) {
			if err := ctx.Err(); err != nil {
				return err
			}
		}
	}
	return nil
}

func stopped(p local.Process) bool {
	threads, _ := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/status", p.ID))
	return !slices.ContainsFunc(threads, func(path string) bool {
		status, _ := os.ReadFile(path)
		return !strings.Contains(string(status), "State:\tT")
	})
}
