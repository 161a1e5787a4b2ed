package proc

import (
	"slices"

	"golang.org/x/sys/unix"
)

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
