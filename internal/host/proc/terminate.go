package proc

import (
	"context"
	"errors"
	"slices"
	"time"

	"golang.org/x/sys/unix"
)

// CleanupTime is a [Command.Grace] for scripts that remove a lock file or the like when they get SIGTERM.
const CleanupTime = 500 * time.Millisecond

// terminate asks a program whose time is up to end, and waits for that during the grace.
func (r *run) terminate(ctx context.Context, grace time.Duration) {
	timeUp := errors.Is(ctx.Err(), context.DeadlineExceeded) || errors.Is(context.Cause(ctx), context.DeadlineExceeded)
	if grace <= 0 || !timeUp {
		return
	}
	r.mu.Lock()
	running := r.group != 0 && !hasExited(r.group)
	if running {
		r.killed, r.terminated = true, terminateTree(r.group)
	}
	r.mu.Unlock()
	if !running {
		return
	}
	select {
	case <-r.reaped:
	case <-time.After(grace):
	}
}

// terminateTree sends SIGTERM to the processes that [killTree] would kill, and returns them. Those
// in other groups can't be found again once their parents have ended.
func terminateTree(group int) (asked []process) {
	all := processes()
	for _, pid := range tree(all, group, "") {
		_ = unix.Kill(pid, unix.SIGTERM)
		asked = append(asked, all[slices.IndexFunc(all, func(p process) bool { return p.pid == pid })])
	}
	return asked
}

// killRemaining kills those of the processes that still exist, with all that they have started since.
func killRemaining(asked []process) (killed []process) {
	for _, p := range asked {
		if now, err := readProcess(p.pid); err == nil && now.is(p) && now.group != unix.Getpgrp() {
			killed = append(killed, killTree(now.group, "")...)
		}
	}
	return killed
}
