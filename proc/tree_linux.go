package proc

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"
)

// killTree kills the processes of a group, and those that they started in groups of their own, as "su -c" does. With a session, only a
// group of that one. It returns those that it killed.
func killTree(group int, session string) (killed []process) {
	for {
		before, all := len(killed), processes()
		for _, pid := range tree(all, group, session) {
			_ = unix.Kill(pid, unix.SIGKILL)
			p := all[slices.IndexFunc(all, func(p process) bool { return p.pid == pid })]
			if !slices.ContainsFunc(killed, p.is) {
				killed = append(killed, p)
			}
		}
		if len(killed) == before { // nobody new: the others are dying
			return killed
		}
	}
}

// dyingIn lists the processes of some groups that somebody has killed.
func dyingIn(groups []int) []process {
	if !slices.ContainsFunc(groups, groupExists) { // the usual case, and reading all processes is slow
		return nil
	}
	return slices.DeleteFunc(processes(), func(p process) bool { return !slices.Contains(groups, p.group) || !p.dying })
}

// groupsBelow lists the groups of a process's descendants in our session, but never our own group.
// It is called often, and so reads no other process. Without CONFIG_PROC_CHILDREN it finds none.
func groupsBelow(pid int) (groups []int) {
	ours, _ := unix.Getsid(0)
	for _, child := range childrenOf(pid) {
		session, _ := unix.Getsid(child)
		if group, err := unix.Getpgid(child); err == nil && session == ours && group != unix.Getpgrp() {
			groups = append(append(groups, group), groupsBelow(child)...)
		}
	}
	return groups
}

func childrenOf(pid int) (children []int) {
	dir := filepath.Join("/proc", strconv.Itoa(pid), "task")
	threads, _ := os.ReadDir(dir)
	for _, thread := range threads {
		list, _ := os.ReadFile(filepath.Join(dir, thread.Name(), "children"))
		for word := range strings.FieldsSeq(string(list)) {
			if child, err := strconv.Atoi(word); err == nil {
				children = append(children, child)
			}
		}
	}
	return children
}

// tree lists a group's processes, and all that descend from them. Parents come first: a shell that
// saw its child die would go on to its next command.
func tree(all []process, group int, session string) (found []int) {
	children, member := map[int][]int{}, map[int]bool{}
	for _, p := range all {
		children[p.parent] = append(children[p.parent], p.pid)
		member[p.pid] = p.group == group && (session == "" || sessionName(p.session) == session)
	}
	for _, p := range all {
		if member[p.pid] && !member[p.parent] {
			found = append(found, p.pid)
		}
	}
	for i := 0; i < len(found); i++ {
		for _, c := range children[found[i]] {
			if !slices.Contains(found, c) {
				found = append(found, c)
			}
		}
	}
	return found
}

// processes lists those of this machine.
func processes() (all []process) {
	entries, _ := os.ReadDir("/proc")
	for _, e := range entries {
		if pid, err := strconv.Atoi(e.Name()); err == nil {
			if p, err := readProcess(pid); err == nil {
				all = append(all, p)
			}
		}
	}
	return all
}

// exists reports whether the process may still be in a system call. One that can't be looked at, for
// lack of descriptors perhaps, counts as existing.
func (p process) exists() bool {
	now, err := readProcess(p.pid)
	if err != nil {
		return !errors.Is(err, fs.ErrNotExist) && !errors.Is(err, unix.ESRCH)
	}
	return now.is(p) && !now.ended
}

func readProcess(pid int) (process, error) {
	stat, err := os.ReadFile(filepath.Join("/proc", strconv.Itoa(pid), "stat"))
	if err != nil {
		return process{}, err
	}
	return parseProcess(pid, string(stat))
}

// parseProcess reads "pid (comm) state ppid ...", with the numbers that proc_pid_stat(5) gives the
// fields. The name may hold anything, so the last parenthesis ends it.
func parseProcess(pid int, stat string) (process, error) {
	open, closed := strings.IndexByte(stat, '('), strings.LastIndexByte(stat, ')')
	fields := strings.Fields(stat[closed+1:])
	if open < 0 || closed < open || len(fields) < 29 {
		return process{}, fmt.Errorf("status of process %d: %q can't be read", pid, stat)
	}
	field := func(n int) uint64 {
		value, _ := strconv.ParseUint(fields[n-3], 10, 64)
		return value
	}
	const exiting = 0x4 // PF_EXITING
	state, flags, threads, pending := fields[0], field(9), field(20), field(31)
	return process{
		pid: pid, parent: int(field(4)), group: int(field(5)), session: int(field(6)), start: field(22), name: stat[open+1 : closed],
		ended: (state == "Z" || state == "X") && threads <= 1, // the state is that of the first thread alone
		dying: flags&exiting != 0 || pending&(1<<(unix.SIGKILL-1)) != 0,
	}, nil
}
