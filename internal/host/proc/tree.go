package proc

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/prometheus/procfs"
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
	return slices.DeleteFunc(processes(), func(p process) bool {
		return !slices.Contains(groups, p.group) || !p.isDying()
	})
}

// isDying reports whether somebody has killed the process. A process takes the signal before it
// begins to exit, so the two are read in that order.
func (p process) isDying() bool {
	if p.exiting || IsPending(p.pid, unix.SIGKILL) {
		return true
	}
	now, err := readProcess(p.pid)
	return err == nil && now.is(p) && now.exiting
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
	listed, _ := procfs.AllProcs()
	for _, p := range listed {
		if stat, err := p.Stat(); err == nil {
			all = append(all, processOf(stat))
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
	stat, err := Read(pid, procfs.Proc.Stat)
	return processOf(stat), err
}

func processOf(s procfs.ProcStat) process {
	const exiting = 0x4 // PF_EXITING
	return process{
		pid: s.PID, parent: s.PPID, group: s.PGRP, session: s.Session, start: s.Starttime, name: s.Comm,
		ended:   (s.State == "Z" || s.State == "X") && s.NumThreads <= 1, // the state is the first thread's
		exiting: s.Flags&exiting != 0,
	}
}
