package proc

import (
	"fmt"
	"os"
	"path/filepath"
	"time"

	"golang.org/x/sys/unix"
)

// A detached program gets SIGTERM when the daemon is stopped, as keepalived's notify scripts do. It
// outlives a reload and a crash, so PR_SET_PDEATHSIG won't do: the next process keeps the addresses
// and notifies nobody of that, so nothing would start the program's service again.

// detachedName is the note of a detached program, by its number and its start.
const detachedName = "detached-%d-%d"

// noteDetached writes down a child that is not reaped yet, until forget is called.
func noteDetached(pid int) (forget func()) {
	p, err := readProcess(pid)
	if err != nil || noteDir == "" {
		return func() {}
	}
	name := fmt.Sprintf(detachedName, p.pid, p.start)
	writeNote(name, BootID(), nil)
	return func() { removeNote(name) }
}

// detachedOf reports whether a note is that of a detached program.
func detachedOf(name string) (p process, is bool) {
	_, err := fmt.Sscanf(name, detachedName, &p.pid, &p.start)
	return p, err == nil
}

// EndDetached sends SIGTERM to the detached programs that still run, also to those of earlier
// daemons. One that began less than grace ago may first use the rest of that time. Their children stay.
// It knows only programs that began after [EndLeftovers].
func EndDetached(grace time.Duration) {
	notes, _ := os.ReadDir(noteDir)
	began := time.Now()
	for _, n := range notes {
		p, is := detachedOf(n.Name())
		if !is {
			continue
		}
		if info, err := os.Stat(filepath.Join(noteDir, n.Name())); err == nil {
			end := began.Add(grace - max(began.Sub(info.ModTime()), 0))
			for p.exists() && time.Now().Before(end) {
				time.Sleep(10 * time.Millisecond)
			}
		}
		if now, err := readProcess(p.pid); err == nil && now.is(p) {
			_ = unix.Kill(p.pid, unix.SIGTERM)
		}
		removeNote(n.Name())
	}
}
