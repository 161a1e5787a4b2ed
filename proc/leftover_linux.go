package proc

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"
)

// noteDir is the directory that has a file for each program that runs; empty: there is none.
var noteDir string

// EndLeftovers kills what an earlier daemon that died had running: the kernel ends only the programs themselves with it, and not
// what they had started, which would promote a database after its demotion. From then on programs are noted in dir, so it is called
// once, by the one daemon that has dir, before anything is run.
func EndLeftovers(dir string) (ended int, err error) {
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return 0, err
	}
	files, err := os.ReadDir(dir)
	if err != nil {
		return 0, err
	}
	for _, f := range files {
		path := filepath.Join(dir, f.Name())
		session, err := os.ReadFile(path)
		if err != nil {
			return ended, err
		}
		if group, err := strconv.Atoi(f.Name()); err == nil && group > 1 {
			ended += killTree(group, string(session))
		}
		if err := os.Remove(path); err != nil {
			return ended, err
		}
	}
	noteDir = dir
	reapInherited()
	return ended, nil
}

// note writes down that a group runs: its number, and in which session of which boot, as numbers are used again. Where that can't be, on
// a full disk, the program runs all the same: to refuse every check and hook would be the worse.
func note(group int) {
	if noteDir == "" {
		return
	}
	if session, err := unix.Getsid(group); err == nil {
		_ = os.WriteFile(filepath.Join(noteDir, strconv.Itoa(group)), []byte(sessionName(session)), 0o600)
	}
}

// forget is called when a group has ended, or what is left of it may stay.
func forget(group int) {
	if noteDir != "" {
		_ = os.Remove(filepath.Join(noteDir, strconv.Itoa(group)))
	}
}

func sessionName(session int) string {
	boot, _ := os.ReadFile("/proc/sys/kernel/random/boot_id")
	return strconv.Itoa(session) + " " + strings.TrimSpace(string(boot))
}

// killTree kills the processes of a group, and those that they started in groups of their own, as "su -c" does. With a session, only a
// group of that one. It reports how many there were.
func killTree(group int, session string) int {
	killed := map[int]bool{}
	for {
		before := len(killed)
		for _, pid := range tree(processes(), group, session) {
			killed[pid] = true
			_ = unix.Kill(pid, unix.SIGKILL)
		}
		if len(killed) == before { // nobody new: the others are dying
			return before
		}
	}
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

type process struct{ pid, parent, group, session int }

// processes lists those of this machine.
func processes() (all []process) {
	entries, _ := os.ReadDir("/proc")
	for _, e := range entries {
		pid, err := strconv.Atoi(e.Name())
		if err != nil {
			continue
		}
		stat, err := os.ReadFile(filepath.Join("/proc", e.Name(), "stat"))
		if err != nil {
			continue
		}
		// proc(5): pid (comm) state ppid pgrp session ...; comm may hold anything, so the last parenthesis ends it.
		var state string
		p := process{pid: pid}
		if _, err := fmt.Sscan(string(stat[bytes.LastIndexByte(stat, ')')+1:]), &state, &p.parent, &p.group, &p.session); err == nil {
			all = append(all, p)
		}
	}
	return all
}
